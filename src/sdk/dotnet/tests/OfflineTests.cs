using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Reflection;
using System.Runtime.CompilerServices;
using static Licraft.Tests.Fixture;

namespace Licraft.Tests;

/// <summary>The tests that need no license server.</summary>
internal static class OfflineTests
{
    public static async Task WrongArgumentsAreNamedAsync(Fixture fixture)
    {
        using Agent agent = fixture.OpenOffline("agent");
        var label = new CheckoutOptions
        {
            ProductId = "TEST",
            SoftwareVersion = "1",
            VendorRoot = "any",
            Label = "a\0b",
        };
        (string Name, Func<Task> Call)[] cases =
        [
            ("token", () => agent.RegisterAsync("cut\0here")),
            ("tag", () => agent.MeasureAsync("half \ud83d", 1)),
            ("amount", () => agent.MeasureAsync("TRAFFIC", -1)),
            ("licenses", () => agent.RequestAsync(Seats(-1))),
            ("days", () => agent.BorrowAsync(Seats(1), -1)),
            ("timeout", () => agent.WaitAsync(Seats(1), TimeSpan.FromSeconds(-1))),
            ("Label", () => Checkout.AcquireAsync("SEAT", label)),
        ];
        foreach ((string name, Func<Task> call) in cases)
        {
            Expect.That((await Expect.ThrowsAsync<ArgumentException>(call)).ParamName == name, name);
        }
        var unregistered = await Expect.ThrowsAsync<RegistrationException>(() => agent.RequestAsync(Seats(1)));
        Expect.That(unregistered.Code == "unregistered");
    }

    public static async Task PathsAndErrorsKeepTheirLettersAsync(Fixture fixture)
    {
        const string Name = "Prüfung 試験";
        fixture.OpenOffline(Name).Dispose();
        Expect.That(File.Exists(Path.Combine(fixture.PathOf(Name), "agent.json")));

        await File.WriteAllTextAsync(fixture.PathOf($"{Name}.txt"), "");
        var error = await Expect.ThrowsAsync<StateDirectoryException>(() => fixture.OpenOffline($"{Name}.txt"));
        Expect.That(error.Message.Contains(Name, StringComparison.Ordinal), error.Message);
    }

    public static async Task AClockCannotThrowIntoTheLibraryOrReenterItAsync(Fixture fixture)
    {
        await Expect.ThrowsAsync<FormatException>(
            () => fixture.OpenOffline("agent", clock: _ => throw new FormatException()));

        Action? mischief = null;
        using Agent agent = fixture.OpenOffline("agent", clock: now =>
        {
            mischief?.Invoke();
            return now;
        });
        mischief = () => throw new FormatException();
        await Expect.ThrowsAsync<FormatException>(() => agent.GetStatus());
        await Expect.ThrowsAsync<FormatException>(() => agent.ExportRegisterAsync());
        mischief = () => agent.GetCount("SEAT");
        await Expect.ThrowsAsync<InvalidOperationException>(() => agent.GetStatus());
        mischief = null;
        Expect.That(agent.GetStatus().State == AgentState.Unregistered);
    }

    public static async Task DisposalCanRaceAnyCallAsync(Fixture fixture)
    {
        for (int round = 0; round < 20; round++)
        {
            using Agent agent = fixture.OpenOffline($"round {round}");
            Task loop = agent.RunAsync();
            await Expect.SurvivesDisposalAsync(
                agent,
                () => Expect.That(agent.GetStatus().State == AgentState.Unregistered),
                () => Expect.That(agent.GetCount("SEAT") == 0),
                () => Expect.That(agent.ExportRegisterAsync().GetAwaiter().GetResult() is [(byte)'{', ..]));
            await loop;
        }
    }

    public static async Task AForgottenAgentIsFreedAsync(Fixture fixture)
    {
        // Only the native agent refers to its clock.
        WeakReference clock = Forget(fixture);
        await Expect.UntilAsync(() =>
        {
            Expect.CollectGarbage();
            return !clock.IsAlive;
        });
    }

    /// <summary>The calls have no timeout, so they would never return by themselves.</summary>
    public static async Task NeitherCancellationNorDisposalWaitsForAHungServerAsync(Fixture fixture)
    {
        using var cancellation = new CancellationTokenSource();
        using Agent agent = fixture.OpenOffline("agent");
        Task registration = agent.RegisterAsync(cancellationToken: cancellation.Token);
        Task next = agent.MaintainAsync();
        using Socket first = await fixture.HungServer.AcceptSocketAsync();
        var options = new CheckoutOptions
        {
            ProductId = "TEST",
            SoftwareVersion = "1",
            VendorRoot = "any",
            StateDirectory = fixture.PathOf("checkout"),
            Connection = fixture.HungConnection,
            Timeout = Timeout.InfiniteTimeSpan,
        };
        Task checkout = Checkout.AcquireAsync("SEAT", options, cancellation.Token);
        using Socket second = await fixture.HungServer.AcceptSocketAsync();

        await cancellation.CancelAsync();
        foreach (Task call in new[] { registration, checkout })
        {
            var error = await Expect.ThrowsAsync<OperationCanceledException>(() => call);
            Expect.That(error.CancellationToken == cancellation.Token && call.IsCanceled);
        }
        Expect.That(agent.GetStatus().State == AgentState.Unregistered && !next.IsCompleted);
        await agent.DisposeAsync();
        await Expect.ThrowsAsync<ObjectDisposedException>(() => next);
    }

    public static async Task AHandlerCanThrowAndDisposeTheAgentAsync(Fixture fixture)
    {
        using var log = new StringWriter();
        using var listener = new TextWriterTraceListener(log);
        Trace.Listeners.Add(listener);
        using Agent agent = fixture.OpenOffline("agent", TimeSpan.FromMilliseconds(50));
        await Expect.ThrowsAsync<ServerUnreachableException>(() => agent.RegisterAsync());

        LicraftException? failure = null;
        agent.MaintenanceFailed += (_, _) => throw new FormatException("from the handler");
        agent.MaintenanceFailed += (_, arguments) =>
        {
            failure = arguments.Exception;
            agent.Dispose();
        };
        await agent.RunAsync();
        Trace.Listeners.Remove(listener);
        Expect.That(failure is ServerUnreachableException);
        Expect.That(log.ToString().Contains("from the handler", StringComparison.Ordinal));
    }

    /// <summary>The library asks only for a public server, which a test must not contact.</summary>
    public static Task ThePlatformsProxyKeepsTheDomainOfALoginAsync(Fixture _)
    {
        MethodInfo find = typeof(Checkout).Assembly.GetType("Licraft.PlatformProxy")!
            .GetMethod("Find", BindingFlags.NonPublic | BindingFlags.Static)!;
        const string Expected = "http://CORP%5Cann:p%40ss@proxy.example:3128";
        WebProxy[] proxies =
        [
            // .NET reads a login in ALL_PROXY like this.
            new("http://proxy.example:3128") { Credentials = new NetworkCredential("ann", "p@ss", "CORP") },
            new("http://proxy.example:3128") { Credentials = new NetworkCredential(@"CORP\ann", "p@ss") },
            new(Expected),
        ];
        IWebProxy before = HttpClient.DefaultProxy;
        foreach (WebProxy proxy in proxies)
        {
            HttpClient.DefaultProxy = proxy;
            object? found = find.Invoke(null, [new Uri("https://licenses.example")]);
            Expect.That(found is Expected, $"{Expected}, not {found}");
        }
        HttpClient.DefaultProxy = before;
        return Task.CompletedTask;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static WeakReference Forget(Fixture fixture)
    {
        int readings = 0;
        Func<ClockReading, ClockReading> clock = now => now with { BootId = Math.Sign(++readings) };
        Agent agent = fixture.OpenOffline("agent", clock: clock);
        Expect.CollectGarbage();
        Expect.That(agent.GetCount("SEAT") == 0 && readings > 0);
        return new WeakReference(clock);
    }
}
