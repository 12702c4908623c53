using System.Globalization;

namespace Licraft;

/// <summary>
/// The position of a checkout among those of its async flow. The library takes a checkout as part of another one's run
/// if the other's <see cref="Path"/> is a prefix of its own.
/// </summary>
internal sealed class RunScope
{
    private static readonly AsyncLocal<RunScope?> s_innermost = new();
    private static long s_lastNumber;

    private readonly RunScope? _outer;
    private volatile bool _isOpen;

    private RunScope(RunScope? outer)
    {
        _outer = outer;
        string number = Interlocked.Increment(ref s_lastNumber).ToString(CultureInfo.InvariantCulture);
        Path = $"{outer?.Path}{number}/";
    }

    public string Path { get; }

    /// <summary>Adds a scope to the caller's flow. An async method would drop it when it returns.</summary>
    public static RunScope Enter()
    {
        // A checkout that is still waiting is a sibling. Skipping disposed ones keeps the path short in a loop.
        RunScope? outer = s_innermost.Value;
        while (outer is not null && !outer._isOpen)
        {
            outer = outer._outer;
        }
        var scope = new RunScope(outer);
        s_innermost.Value = scope;
        return scope;
    }

    /// <summary>The checkout has its licenses, and encloses the next ones of its flow.</summary>
    public void Open() => _isOpen = true;

    public void Close() => _isOpen = false;
}
