using System.Globalization;
using System.Text.Json;
using Licraft;

namespace Conformance;

/// <summary>Carries out the commands of the suite.</summary>
internal sealed class Driver(Settings settings) : IAsyncDisposable
{
    private readonly Agent _agent = new(settings.ForAgent());
    private readonly Stack<Checkout> _checkouts = new();
    private bool _hasOpenCheckout;
    private LicraftException? _lastError;

    /// <summary>The state directory and the async flow of the last checkout.</summary>
    private (string? Directory, ExecutionContext? Flow) _outer;

    public async Task<string> RespondAsync(string[] words)
    {
        try
        {
            return $"ok {Query(words) ?? await RunAsync(words)}";
        }
        catch (LicraftException error)
        {
            _lastError = error;
            return $"error {error.Code} {error.Message.ReplaceLineEndings(" ")}";
        }
    }

    public ValueTask DisposeAsync() => _agent.DisposeAsync();

    private static Dictionary<string, long> Counts(string[] pairs) =>
        pairs.Select(pair => pair.Split('=')).ToDictionary(pair => pair[0], pair => Settings.Number(pair[1]));

    private static int Days(string text) => int.Parse(text, CultureInfo.InvariantCulture);

    private static string Show(object? value) => value switch
    {
        bool or Enum => JsonNamingPolicy.KebabCaseLower.ConvertName($"{value}"),
        DateTimeOffset date => $"{date.UtcDateTime:s}Z",
        _ => $"{value}",
    };

    private static string ShowInventory(IReadOnlyDictionary<string, Availability> licenses) =>
        string.Join(' ', licenses.Values
            .OrderBy(one => one.Tag, StringComparer.Ordinal)
            .Select(one => $"{one.Tag}={one.Free}/{one.Owned}"));

    private static string? GivenDirectory(string word) => word == "-" ? null : word;

    /// <summary>Returns null if the words are not a query.</summary>
    private string? Query(string[] words) => words switch
    {
        ["held"] => Show(_checkouts.Peek().IsHeld),
        ["reclaimed"] => Show(_checkouts.Peek().GetStatus().Denials.Values.Any(one => one.Code == "seat-reclaimed")),
        ["notices"] => Show(string.Join(" | ", _checkouts.Peek().GetNotices())),
        ["machine-code"] => Checkout.GetMachineCode(),
        ["place"] => Show(_agent.GetStatus().QueuePosition ?? 0),
        ["due"] => Show((long)_agent.TimeUntilDue.TotalMilliseconds),
        ["count", var tag] => Show(_hasOpenCheckout ? _checkouts.Peek().GetCount(tag) : _agent.GetCount(tag)),
        ["attribute", var tag, var name] => Show(License(tag)?.Attributes.GetValueOrDefault(name)),
        ["license", var tag, "status"] => Show(License(tag)?.Status),
        ["license", var tag, "paidUntil"] => Show(License(tag)?.PaidUntil),
        ["license", var tag, "validUntil"] => Show(License(tag)?.ValidUntil),
        ["cause", var tag] => Show(_agent.GetStatus().Denials.GetValueOrDefault(tag)?.Cause),
        ["error-cause"] => Show((_lastError as LicenseDeniedException)?.Cause),
        ["needs-connection"] => Show(_lastError?.NeedsConnection ?? false),
        ["outage"] => Show(_agent.GetStatus().Outage),
        ["may-restrict"] => Show(Holdings().MayRestrict),
        ["reads-only"] => Show(_agent.GetStatus().IsReadOnly),
        ["storage-failure"] => Show(_agent.GetStatus().StorageFailure),
        ["state"] => Show(Holdings().State),
        _ => null,
    };

    private AgentStatus Holdings() => _hasOpenCheckout ? _checkouts.Peek().GetStatus() : _agent.GetStatus();

    private LicenseStatus? License(string tag) => Holdings().Licenses.GetValueOrDefault(tag);

    private async Task<string> RunAsync(string[] words)
    {
        switch (words)
        {
            case ["checkout" or "checkout-start", var directory, var ms, .. var pairs]:
                TimeSpan wait = Settings.Milliseconds(ms);
                CheckoutOptions options = settings.ForCheckout(GivenDirectory(directory), wait);
                _checkouts.Push(words[0] == "checkout"
                    ? await Checkout.AcquireAsync(Counts(pairs), options)
                    : Checkout.Start(Counts(pairs), options));
                _hasOpenCheckout = true;
                _outer = (options.StateDirectory, ExecutionContext.Capture());
                break;
            case ["available", var directory]:
                return ShowInventory(
                    await Checkout.GetAvailableAsync(settings.ForCheckout(GivenDirectory(directory), TimeSpan.Zero)));
            case ["checkout-available"]:
                return ShowInventory(await _checkouts.Peek().GetAvailableAsync());
            case ["nested", .. var pairs]:
                await NestAsync(Counts(pairs));
                break;
            case ["idle"]:
                _checkouts.Peek().Idle();
                break;
            case ["checkin"]:
                _hasOpenCheckout = false;
                foreach (Checkout checkout in _checkouts)
                {
                    await checkout.DisposeAsync();
                }
                break;
            case ["export", var file, .. var command]:
                await File.WriteAllBytesAsync(file, await ExportAsync(command));
                break;
            // Not part of the conformance suite.
            case ["cancel", var ms, .. var pairs]:
                return Show(await IsCancelledAsync(Counts(pairs), Settings.Milliseconds(ms)));
            default:
                await CallAsync(words);
                break;
        }
        return "";
    }

    private Task CallAsync(string[] words) => words switch
    {
        ["ensure"] => _checkouts.Peek().EnsureAsync(),
        ["checkout-borrow", var days] => _checkouts.Peek().BorrowAsync(Days(days)),
        ["register", .. var token] => _agent.RegisterAsync(token.FirstOrDefault()),
        ["request", .. var pairs] => _agent.RequestAsync(Counts(pairs)),
        ["borrow", var days, .. var pairs] => _agent.BorrowAsync(Counts(pairs), Days(days)),
        ["queue", var ms, .. var pairs] => _agent.QueueAsync(Counts(pairs), Settings.Milliseconds(ms)),
        ["wait", var ms, .. var pairs] => _agent.WaitAsync(Counts(pairs), Settings.Milliseconds(ms)),
        ["return-seats"] => _agent.ReturnSeatsAsync(),
        ["renew-key"] => _agent.RenewKeyAsync(),
        ["deregister"] => _agent.DeregisterAsync(),
        ["measure", var pair, .. var seconds] => MeasureAsync(pair, seconds.FirstOrDefault("0")),
        ["report", .. var token] => _agent.ReportAsync(token.FirstOrDefault()),
        ["maintain"] => _agent.MaintainAsync(),
        ["import", var file] => _agent.ImportResponseAsync(File.ReadAllBytes(file)),
        _ => throw new FormatException($"unknown command: {string.Join(' ', words)}"),
    };

    private Task<byte[]> ExportAsync(string[] words) => words switch
    {
        ["register", .. var token] => _agent.ExportRegisterAsync(token.FirstOrDefault()),
        ["borrow", var days, .. var pairs] => _agent.ExportBorrowAsync(Counts(pairs), Days(days)),
        ["renew-id"] => _agent.ExportRenewIdAsync(),
        ["deregister"] => _agent.ExportDeregisterAsync(),
        ["report", .. var token] => _agent.ExportReportAsync(token.FirstOrDefault()),
        _ => throw new FormatException($"unknown export: {string.Join(' ', words)}"),
    };

    private async Task NestAsync(Dictionary<string, long> licenses)
    {
        // Each command has an async flow of its own.
        ExecutionContext.Restore(_outer.Flow ?? throw new FormatException("there is no checkout"));
        Checkout nested = await Checkout.AcquireAsync(licenses, settings.ForCheckout(_outer.Directory, TimeSpan.Zero));
        await nested.DisposeAsync();
    }

    private Task MeasureAsync(string pair, string seconds)
    {
        (string tag, long amount) = Counts([pair]).Single();
        return _agent.MeasureAsync(tag, amount, TimeSpan.FromSeconds(Settings.Number(seconds)));
    }

    private async Task<bool> IsCancelledAsync(Dictionary<string, long> licenses, TimeSpan delay)
    {
        using var cancellation = new CancellationTokenSource(delay);
        try
        {
            await _agent.WaitAsync(licenses, Timeout.InfiniteTimeSpan, cancellation.Token);
            return false;
        }
        catch (OperationCanceledException)
        {
            return true;
        }
    }
}
