using System.Globalization;
using Licraft;

namespace Conformance;

/// <summary>The driver's arguments, as the options of the SDK.</summary>
internal sealed class Settings(string[] arguments)
{
    private readonly Dictionary<string, string> _values = Parse(arguments);

    public static long Number(string text) => long.Parse(text, CultureInfo.InvariantCulture);

    public static TimeSpan Milliseconds(string text) => TimeSpan.FromMilliseconds(Number(text));

    public AgentOptions ForAgent() => new()
    {
        StateDirectory = Text("folder"),
        Ephemeral = Flag("ephemeral") ?? false,
        Devices = Text("devices")?.Split(','),
        Device = Text("device"),
        Clock = Shift,
        ProductId = Text("pid") ?? "",
        SoftwareVersion = Text("software_version") ?? "",
        Connection = Text("connection"),
        Urls = Text("url")?.Split(','),
        CertificateAuthority = Text("ca"),
        Proxy = Text("proxy"),
        VendorRoot = Text("root"),
        RequireProof = Flag("require_proof") ?? false,
        Enforce = Flag("enforce"),
        ReleaseDate = Text("release_date") is string date ? DateOnly.ParseExact(date, "O") : null,
        SerialNumber = Text("sn"),
        ProductType = Text("product_type"),
        HostName = Text("host_name"),
        User = Text("user"),
        Label = Text("label"),
        SendLoginName = Flag("send_login_name"),
        SendHostName = Flag("send_host_name"),
        Timeout = Milliseconds(_values["timeout_ms"]),
    };

    public CheckoutOptions ForCheckout(string? directory, TimeSpan wait)
    {
        AgentOptions agent = ForAgent();
        return new CheckoutOptions
        {
            StateDirectory = directory,
            WaitTimeout = wait,
            ServerWaitTimeout = Text("server_wait_ms") is string ms ? Milliseconds(ms) : Timeout.InfiniteTimeSpan,
            ProductId = agent.ProductId,
            SoftwareVersion = agent.SoftwareVersion,
            Connection = agent.Connection,
            Urls = agent.Urls,
            CertificateAuthority = agent.CertificateAuthority,
            Proxy = agent.Proxy,
            VendorRoot = agent.VendorRoot,
            RequireProof = agent.RequireProof,
            Enforce = agent.Enforce,
            ReleaseDate = agent.ReleaseDate,
            SerialNumber = agent.SerialNumber,
            ProductType = agent.ProductType,
            HostName = agent.HostName,
            User = agent.User,
            Label = agent.Label,
            SendLoginName = agent.SendLoginName,
            SendHostName = agent.SendHostName,
            Timeout = agent.Timeout,
        };
    }

    /// <summary>A later argument replaces an earlier one with the same name.</summary>
    private static Dictionary<string, string> Parse(string[] arguments)
    {
        var values = new Dictionary<string, string>();
        foreach (string argument in arguments)
        {
            string[] pair = argument.Split('=', 2);
            values[pair[0]] = pair.Length == 2 ? pair[1] : throw new FormatException($"{argument} is not NAME=VALUE");
        }
        return values;
    }

    private string? Text(string name) => _values.GetValueOrDefault(name);

    private bool? Flag(string name) => Text(name) is string text ? bool.Parse(text) : null;

    private ClockReading Shift(ClockReading now)
    {
        // The suite replaces the file at any time, which Windows allows only with this mode.
        using var file = new StreamReader(
            new FileStream(_values["clock"], FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete));
        long[] shifts = Array.ConvertAll(file.ReadToEnd().Split(' '), Number);
        return new(now.WallMilliseconds + shifts[0], now.UptimeMilliseconds + shifts[1], now.BootId + shifts[2]);
    }
}
