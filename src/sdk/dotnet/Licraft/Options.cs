using System.Globalization;
using System.Runtime.CompilerServices;

namespace Licraft;

/// <summary>The settings that an <see cref="Agent"/> and a <see cref="Checkout"/> have in common.</summary>
public abstract class ProductOptions
{
    private protected ProductOptions()
    {
    }

    /// <summary>A product ID of your choice.</summary>
    public required string ProductId { get; init; }

    /// <summary>The product's version, which a license can restrict.</summary>
    public required string SoftwareVersion { get; init; }

    /// <summary>
    /// A private directory that survives updates. It has a default for each product, user and host. A job has none,
    /// and a run needs none.
    /// </summary>
    public string? StateDirectory { get; init; }

    /// <summary>The secret connection string. Defaults to <c>LICRAFT_CONNECTION</c> unless URLs are set.</summary>
    public string? Connection { get; init; }

    /// <summary>The server's URLs, instead of those in the connection string.</summary>
    public IReadOnlyList<string>? Urls { get; init; }

    /// <summary>The server's CA as a fingerprint or PEM text, instead of that in the connection string.</summary>
    public string? CertificateAuthority { get; init; }

    /// <summary>A proxy as <c>http://[NAME:PASSWORD@]HOST:PORT</c>. Defaults to <c>LICRAFT_PROXY</c>.</summary>
    public string? Proxy { get; init; }

    /// <summary>
    /// Required: your vendor root, built into your product as a fingerprint or PEM text. A license then needs your
    /// proof. <c>"any"</c> accepts the licenses of every vendor.
    /// </summary>
    public string? VendorRoot { get; init; }

    /// <summary>Whether a license also stops when the vendor's proof expires.</summary>
    public bool RequireProof { get; init; }

    /// <summary>Whether a license that was never purchased is denied. Defaults to true only for a checkout.</summary>
    public bool? Enforce { get; init; }

    /// <summary>The release date of this version, for licenses with a maintenance period.</summary>
    public DateOnly? ReleaseDate { get; init; }

    /// <summary>A unique serial number. Defaults to a stored random one.</summary>
    public string? SerialNumber { get; init; }

    /// <summary>The name that administrators see. Defaults to <see cref="ProductId"/>.</summary>
    public string? ProductType { get; init; }

    /// <summary>The host name for allocation rules.</summary>
    public string? HostName { get; init; }

    /// <summary>The user's name or pseudonym for allocation rules.</summary>
    public string? User { get; init; }

    /// <summary>The label for allocation rules. Defaults to <c>LICRAFT_LABEL</c>.</summary>
    public string? Label { get; init; }

    /// <summary>Whether the login name replaces a missing user. Defaults to true for a checkout or a job.</summary>
    public bool? SendLoginName { get; init; }

    /// <summary>Whether the machine's name replaces a missing host name. Defaults to true for a checkout.</summary>
    public bool? SendHostName { get; init; }

    /// <summary>How long one call keeps trying to reach a server. Defaults to 30 seconds.</summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>An absolute path, because a file dialog can change the current directory.</summary>
    internal string? FullStateDirectory()
    {
        if (StateDirectory is null)
        {
            return null;
        }
        ArgumentException.ThrowIfNullOrWhiteSpace(StateDirectory);
        Arguments.CheckText(StateDirectory);
        return Path.GetFullPath(StateDirectory);
    }

    /// <summary>The settings as NAME=VALUE, with null after the last one.</summary>
    internal string?[] ToSettings() => [.. Settings().OfType<string>(), null];

    private protected virtual IEnumerable<string?> Settings()
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(ProductId);
        ArgumentException.ThrowIfNullOrWhiteSpace(SoftwareVersion);
        if (string.IsNullOrEmpty(VendorRoot))
        {
            throw new ArgumentException(
                "The vendor root is missing. Build the text of your vendor-root.pem into the product as VendorRoot, "
                    + "or set VendorRoot to \"any\" to accept the licenses of every vendor.");
        }
        return
        [
            Setting("pid", ProductId),
            Setting("software_version", SoftwareVersion),
            Setting("connection", Connection),
            Setting("url", Urls),
            Setting("ca", CertificateAuthority),
            Setting("proxy", Proxy),
            Setting("root", VendorRoot),
            Setting("require_proof", RequireProof),
            Setting("enforce", Enforce),
            Setting("release_date", ReleaseDate?.ToString("O", CultureInfo.InvariantCulture)),
            Setting("sn", SerialNumber),
            Setting("product_type", ProductType),
            Setting("host_name", HostName),
            Setting("user", User),
            Setting("label", Label),
            Setting("send_login_name", SendLoginName),
            Setting("send_host_name", SendHostName),
            Setting("timeout_ms", Arguments.Milliseconds(Timeout).ToString(CultureInfo.InvariantCulture)),
        ];
    }

    private protected static string? Setting(
        string name, string? value, [CallerArgumentExpression(nameof(value))] string? property = null)
    {
        if (value is null)
        {
            return null;
        }
        Arguments.CheckText(value, property);
        return $"{name}={value}";
    }

    private protected static string? Setting(
        string name, IReadOnlyList<string>? values, [CallerArgumentExpression(nameof(values))] string? property = null)
    {
        return values is null ? null : Setting(name, string.Join(',', values), property);
    }

    private protected static string? Setting(string name, bool? value) =>
        value is bool isOn ? Setting(name, isOn ? "true" : "false") : null;
}

/// <summary>The settings of a <see cref="Checkout"/>.</summary>
public sealed class CheckoutOptions : ProductOptions
{
    /// <summary>
    /// How long to wait for seats and for the server. By default there is no limit. Zero makes a single request.
    /// </summary>
    public TimeSpan WaitTimeout { get; init; } = System.Threading.Timeout.InfiniteTimeSpan;

    /// <summary>
    /// How long to wait while no server responds, however long <see cref="WaitTimeout"/> waits for a busy seat. By
    /// default there is no limit.
    /// </summary>
    public TimeSpan ServerWaitTimeout { get; init; } = System.Threading.Timeout.InfiniteTimeSpan;

    /// <summary>
    /// Receives the status whenever <see cref="AgentStatus.QueuePosition"/> or <see cref="AgentStatus.Outage"/>
    /// changes during a wait.
    /// </summary>
    public IProgress<AgentStatus>? WaitProgress { get; init; }

    private protected override IEnumerable<string?> Settings()
    {
        string serverWait = Arguments.Milliseconds(ServerWaitTimeout).ToString(CultureInfo.InvariantCulture);
        return [.. base.Settings(), Setting("server_wait_ms", serverWait)];
    }
}

/// <summary>The settings of an <see cref="Agent"/>.</summary>
public sealed class AgentOptions : ProductOptions
{
    /// <summary>Whether the product is a job, which has a token for jobs and no state directory.</summary>
    public bool Ephemeral { get; init; }

    /// <summary>For a clustered product, the <c>PID:SN</c> of the other devices.</summary>
    public IReadOnlyList<string>? Devices { get; init; }

    /// <summary>For a clustered product, the <c>PID:SN</c> of this device.</summary>
    public string? Device { get; init; }

    /// <summary>
    /// For tests: turns the real clocks into those that the agent sees. It must not call the agent. If it throws, the
    /// call finishes with the real clocks, and then throws the same exception.
    /// </summary>
    public Func<ClockReading, ClockReading>? Clock { get; init; }

    private protected override IEnumerable<string?> Settings() =>
        [.. base.Settings(), Setting("ephemeral", Ephemeral), Setting("devices", Devices), Setting("device", Device)];
}
