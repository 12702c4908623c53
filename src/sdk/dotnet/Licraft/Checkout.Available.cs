using System.Text;

namespace Licraft;

// What a product can show without taking a license.
public sealed partial class Checkout
{
    /// <summary>More than a machine code takes.</summary>
    private const int MachineCodeSize = 64;

    /// <summary>Returns the code of this machine, for which a vendor issues a license file.</summary>
    /// <exception cref="LicraftException">The machine has no ID, as in some containers.</exception>
    public static string GetMachineCode()
    {
        Native.Load();
        byte[] buffer = new byte[MachineCodeSize];
        int length = checked((int)Native.licraft_machine_code(buffer, (nuint)buffer.Length));
        return length == 0 ? throw Native.LastError() : Encoding.UTF8.GetString(buffer, 0, length);
    }

    /// <summary>
    /// Returns what the customer owns and what is free, by tag, from the license files and from the server. This takes
    /// no seat, and records no denial.
    /// </summary>
    /// <param name="options">
    /// The product's settings. The call waits for a server up to <see cref="ProductOptions.Timeout"/>, or
    /// <see cref="CheckoutOptions.ServerWaitTimeout"/> if that is shorter.
    /// </param>
    /// <param name="cancellationToken">Stops waiting for the query, which finishes in the background.</param>
    /// <exception cref="LicraftException">No license file has a license, and no server has given the list.</exception>
    public static Task<IReadOnlyDictionary<string, Availability>> GetAvailableAsync(
        CheckoutOptions options, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(options);
        string? directory = options.FullStateDirectory();
        string?[] settings = options.ToSettings();
        cancellationToken.ThrowIfCancellationRequested();
        Native.Load();
        return Background.Run(() => Availability.Take(Native.licraft_available(directory, settings)))
            .WaitAsync(cancellationToken);
    }

    /// <inheritdoc cref="GetAvailableAsync(CheckoutOptions, CancellationToken)"/>
    public static IReadOnlyDictionary<string, Availability> GetAvailable(
        CheckoutOptions options, CancellationToken cancellationToken = default) =>
        GetAvailableAsync(options, cancellationToken).GetAwaiter().GetResult();

    /// <summary>
    /// Returns what the customer owns and what is free, by tag. The seats of this checkout count as free if another
    /// checkout would share them.
    /// </summary>
    /// <param name="cancellationToken">Stops waiting for the query, which finishes in the background.</param>
    /// <exception cref="LicraftException">No license file has a license, and no server has given the list.</exception>
    public Task<IReadOnlyDictionary<string, Availability>> GetAvailableAsync(
        CancellationToken cancellationToken = default)
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        cancellationToken.ThrowIfCancellationRequested();
        return Background.Run(_agent.GetAvailable).WaitAsync(cancellationToken);
    }

    /// <inheritdoc cref="GetAvailableAsync(CancellationToken)"/>
    public IReadOnlyDictionary<string, Availability> GetAvailable(CancellationToken cancellationToken = default) =>
        GetAvailableAsync(cancellationToken).GetAwaiter().GetResult();
}
