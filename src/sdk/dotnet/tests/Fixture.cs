using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Runtime.CompilerServices;

namespace Licraft.Tests;

/// <summary>The state directories of one test, the real server if there is one, and a server that hangs.</summary>
internal sealed class Fixture : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("licraft-");
    private readonly string? _connection;

    public Fixture(string? connection)
    {
        _connection = connection;
        HungServer.Start();
    }

    public TcpListener HungServer { get; } = new(IPAddress.Loopback, 0);

    public string HungConnection => $"licraft://token@{HungServer.LocalEndpoint}/sha256:{new string('0', 64)}";

    public static Dictionary<string, long> Seats(long count) => new() { ["SEAT"] = count };

    public string PathOf(string name) => Path.Combine(_directory.FullName, name);

    public Agent OpenOffline(string name, TimeSpan? timeout = null, Func<ClockReading, ClockReading>? clock = null) =>
        new(new AgentOptions
        {
            ProductId = "TEST",
            SoftwareVersion = "1",
            VendorRoot = "any",
            StateDirectory = PathOf(name),
            Connection = HungConnection,
            Timeout = timeout ?? Timeout.InfiniteTimeSpan,
            Clock = clock,
        });

    public async Task<Agent> RegisterAsync(string name)
    {
        var agent = new Agent(new AgentOptions
        {
            ProductId = "TEST",
            SoftwareVersion = "1",
            VendorRoot = "any",
            StateDirectory = PathOf(name),
            Connection = _connection,
            User = "ann",
        });
        await agent.RegisterAsync();
        return agent;
    }

    public CheckoutOptions Options(string name, TimeSpan? wait = null, IProgress<AgentStatus>? progress = null) => new()
    {
        ProductId = "TEST",
        SoftwareVersion = "1",
        VendorRoot = "any",
        StateDirectory = PathOf(name),
        Connection = _connection,
        WaitTimeout = wait ?? Timeout.InfiniteTimeSpan,
        WaitProgress = progress,
    };

    public void Dispose()
    {
        HungServer.Dispose();
        try
        {
            _directory.Delete(recursive: true);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // On Windows, a call that finishes in the background still has its files.
            Console.Error.WriteLine($"{_directory} is left behind: {error.Message}");
        }
    }
}

/// <summary>The fixtures of all tests.</summary>
internal sealed class Fixtures : IDisposable
{
    private readonly List<Fixture> _all = [];

    public Fixture Create(string? connection)
    {
        _all.Add(new Fixture(connection));
        return _all[^1];
    }

    public void Dispose() => _all.ForEach(fixture => fixture.Dispose());
}

/// <summary>Assertions.</summary>
internal static class Expect
{
    public static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);

    public static void That(bool condition, [CallerArgumentExpression(nameof(condition))] string text = "")
    {
        if (!condition)
        {
            throw new UnreachableException($"expected {text}");
        }
    }

    public static async Task UntilAsync(Func<bool> condition)
    {
        using var deadline = new CancellationTokenSource(Patience);
        while (!condition())
        {
            await Task.Delay(10, deadline.Token);
        }
    }

    public static async Task<T> ThrowsAsync<T>(Func<Task> action)
        where T : Exception
    {
        try
        {
            await action();
        }
        catch (T error)
        {
            return error;
        }
        throw new UnreachableException($"expected {typeof(T).Name}");
    }

    public static Task<T> ThrowsAsync<T>(Action action)
        where T : Exception => ThrowsAsync<T>(() => Task.Run(action));

    /// <summary>Repeats each call on a thread of its own, and disposes their object twice in the middle.</summary>
    public static async Task SurvivesDisposalAsync(IDisposable target, params Action[] calls)
    {
        using var started = new CountdownEvent(calls.Length);
        Task[] loops = Array.ConvertAll(calls, call => Task.Factory.StartNew(
            () =>
            {
                call();
                started.Signal();
                while (true)
                {
                    call();
                }
            },
            CancellationToken.None,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default));
        await UntilAsync(() => started.IsSet || Array.Exists(loops, loop => loop.IsFaulted));
        await Task.WhenAll(Task.Run(target.Dispose), Task.Run(target.Dispose));
        foreach (Task loop in loops)
        {
            await ThrowsAsync<ObjectDisposedException>(() => loop);
        }
    }

    public static void CollectGarbage()
    {
        GC.Collect();
        GC.WaitForPendingFinalizers();
    }
}
