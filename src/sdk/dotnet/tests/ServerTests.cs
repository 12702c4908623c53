using System.Runtime.CompilerServices;
using static Licraft.Tests.Fixture;

namespace Licraft.Tests;

/// <summary>The tests with a real server. Each leaves all seats free.</summary>
internal static class ServerTests
{
    private const long AllSeats = 20;

    public static async Task ACancelledCheckoutLeavesTheQueueAsync(Fixture fixture)
    {
        await using Checkout holder = await Checkout.AcquireAsync(Seats(AllSeats), fixture.Options("holder"));
        var denial = await Expect.ThrowsAsync<LicenseDeniedException>(
            () => Checkout.AcquireAsync("SEAT", fixture.Options("denied", TimeSpan.Zero)));
        Expect.That(denial is { Code: "not-enough-licenses", Cause: DenialCause.Busy });

        using var cancellation = new CancellationTokenSource();
        AgentStatus? reported = null;
        CheckoutOptions options = fixture.Options("waiter", progress: new Progress<AgentStatus>(now => reported = now));
        Task waiting = Checkout.AcquireAsync("SEAT", options, cancellation.Token);
        await Expect.UntilAsync(() => reported?.QueuePosition == 1);
        Expect.That(await QueueLengthAsync(fixture) == 1);
        await cancellation.CancelAsync();
        await Expect.ThrowsAsync<OperationCanceledException>(() => waiting);
        await UntilTheQueueIsEmptyAsync(fixture);
    }

    public static async Task AStartedCheckoutShowsItsQueuePositionAsync(Fixture fixture)
    {
        await using Checkout holder = await Checkout.AcquireAsync(Seats(AllSeats), fixture.Options("holder"));
        await using var waiter = Checkout.Start(Seats(1), fixture.Options("waiter"));
        int changes = 0;
        waiter.HeldChanged += (_, _) => Interlocked.Increment(ref changes);
        Task waiting = waiter.EnsureAsync();
        await Expect.UntilAsync(() => waiter.GetNotices() is ["Waiting for SEAT: position 1 in the queue."]);
        Expect.That(!waiter.IsHeld && !waiting.IsCompleted);

        await holder.ReleaseAsync();
        await waiting;
        Expect.That(waiter.IsHeld && waiter.GetNotices() is [] && changes == 0);
    }

    public static async Task AvailableCountsTheSeatsThatAreHeldAsync(Fixture fixture)
    {
        await using Checkout holder = await Checkout.AcquireAsync(Seats(3), fixture.Options("holder"));
        await using Agent agent = await fixture.RegisterAsync("agent");
        IReadOnlyDictionary<string, Availability>[] results =
            [await Checkout.GetAvailableAsync(fixture.Options("menu")), await agent.GetAvailableAsync()];
        foreach (IReadOnlyDictionary<string, Availability> licenses in results)
        {
            Expect.That(licenses["SEAT"] is { Tag: "SEAT", Name: "Seat", Owned: AllSeats, Free: AllSeats - 3 });
        }
        Expect.That((await holder.GetAvailableAsync())["SOLVER"] is { Owned: 100, Free: 100 });
        Expect.That(!Directory.Exists(fixture.PathOf("menu")));
    }

    public static async Task ACancelledOrDisposedWaitLeavesTheQueueAsync(Fixture fixture)
    {
        await using Checkout holder = await Checkout.AcquireAsync(Seats(AllSeats - 1), fixture.Options("holder"));
        await using Agent agent = await fixture.RegisterAsync("waiter");
        await agent.RequestAsync(Seats(1));

        // A wait that never began releases nothing.
        var other = new Dictionary<string, long> { ["OTHER"] = 1 };
        await Expect.ThrowsAsync<OperationCanceledException>(
            () => agent.WaitAsync(other, Timeout.InfiniteTimeSpan, new CancellationToken(canceled: true)));
        Expect.That(agent.GetCount("SEAT") == 1);

        using var cancellation = new CancellationTokenSource();
        Task waiting = agent.WaitAsync(Seats(2), Timeout.InfiniteTimeSpan, cancellation.Token);
        await Expect.UntilAsync(() => agent.GetStatus().QueuePosition == 1);
        await cancellation.CancelAsync();
        await Expect.ThrowsAsync<OperationCanceledException>(() => waiting);
        await UntilTheQueueIsEmptyAsync(fixture);
        Expect.That(agent.GetCount("SEAT") == 1);

        waiting = agent.WaitAsync(Seats(2), TimeSpan.MaxValue);
        await Expect.UntilAsync(() => agent.GetStatus().QueuePosition == 1);
        await agent.DisposeAsync();
        await Expect.ThrowsAsync<ObjectDisposedException>(() => waiting);
        await UntilTheQueueIsEmptyAsync(fixture);

        await using Agent reopened = await fixture.RegisterAsync("waiter");
        await reopened.DeregisterAsync();
    }

    public static async Task ACancelledWaitDoesNotUndoALaterRequestAsync(Fixture fixture)
    {
        await using Checkout holder = await Checkout.AcquireAsync(Seats(AllSeats - 1), fixture.Options("holder"));
        await using Agent agent = await fixture.RegisterAsync("waiter");
        using var cancellation = new CancellationTokenSource();
        Task waiting = agent.WaitAsync(Seats(2), Timeout.InfiniteTimeSpan, cancellation.Token);
        await Expect.UntilAsync(() => agent.GetStatus().QueuePosition == 1);

        Task request = agent.RequestAsync(Seats(1));
        await cancellation.CancelAsync();
        await Task.WhenAll(waiting, request).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await agent.MaintainAsync();
        Expect.That(agent.GetCount("SEAT") == 1);
        await agent.DeregisterAsync();
    }

    public static async Task ACheckoutOutlivesGarbageCollectionAsync(Fixture fixture)
    {
        WeakReference<Checkout> forgotten = Forget(fixture);
        // The thread that has finished the checkout may refer to it for a moment.
        await (await fixture.RegisterAsync("other")).DisposeAsync();
        Expect.CollectGarbage();
        Expect.That(forgotten.TryGetTarget(out Checkout? checkout) && checkout.IsHeld);
        await checkout!.ReleaseAsync();
    }

    public static async Task DisposalCanRaceAnyCallOfACheckoutAsync(Fixture fixture)
    {
        for (int round = 0; round < 5; round++)
        {
            // This also shows that the last round has released its seats.
            CheckoutOptions options = fixture.Options($"round {round}", TimeSpan.Zero);
            using Checkout checkout = await Checkout.AcquireAsync(Seats(AllSeats), options);
            await Expect.SurvivesDisposalAsync(
                checkout, () => checkout.Ensure(), checkout.Idle, () => checkout.GetStatus());
            Expect.That(!checkout.IsHeld && checkout.GetCount("SEAT") == 0);
        }
    }

    public static async Task AHandlerCanThrowAndDisposeTheCheckoutAsync(Fixture fixture)
    {
        // Without a token, the checkout cannot get its seat back after the other agent has deregistered.
        await using Agent agent = await fixture.RegisterAsync("shared");
        var options = new CheckoutOptions
        {
            ProductId = "TEST",
            SoftwareVersion = "1",
            VendorRoot = "any",
            StateDirectory = fixture.PathOf("shared"),
            User = "ann",
        };
        using Checkout checkout = await Checkout.AcquireAsync("SEAT", options);
        var isHeld = new TaskCompletionSource<bool>();
        checkout.HeldChanged += (_, _) => throw new FormatException();
        checkout.HeldChanged += (_, arguments) =>
        {
            checkout.Dispose();
            isHeld.SetResult(arguments.IsHeld);
        };
        await agent.DeregisterAsync();
        Expect.That(!await isHeld.Task);
        await Expect.ThrowsAsync<ObjectDisposedException>(() => checkout.EnsureAsync());
    }

    public static Task BlockingCallsWorkOnAUiThreadAsync(Fixture fixture) => Task.Run(() =>
    {
        SynchronizationContext.SetSynchronizationContext(new BlockedContext());
        using Checkout checkout = Checkout.Acquire("SEAT", fixture.Options("window"));
        checkout.Ensure();
        Expect.That(checkout.GetNotices().Count == 0);
        Expect.That(checkout.GetStatus().Licenses["SEAT"] is { Count: 1, LeaseRemaining.TotalSeconds: > 0 });
    });

    public static async Task NestingFollowsTheAsyncFlowAsync(Fixture fixture)
    {
        // The pool has room for one such run.
        var tokens = new Dictionary<string, long> { ["SOLVER"] = 60 };
        CheckoutOptions options = fixture.Options("runs", TimeSpan.Zero);
        async Task<Checkout> AcquireInOwnFlowAsync() => await Checkout.AcquireAsync(tokens, options);

        await using (await Checkout.AcquireAsync(tokens, options))
        {
            await using Checkout nested = await Task.Run(() => Checkout.AcquireAsync(tokens, options));
            Expect.That(nested.IsHeld);
        }

        // Neither is nested in the other, although both follow a disposed checkout.
        await using (await AcquireInOwnFlowAsync())
        {
            await Expect.ThrowsAsync<LicenseDeniedException>(() => AcquireInOwnFlowAsync());
        }

        Task<Checkout>[] siblings = [Checkout.AcquireAsync(tokens, options), Checkout.AcquireAsync(tokens, options)];
        await Task.WhenAny(Task.WhenAll(siblings));
        Task<Checkout>[] granted = Array.FindAll(siblings, sibling => sibling.IsCompletedSuccessfully);
        Expect.That(granted.Length == 1);
        await (await granted[0]).ReleaseAsync();
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static WeakReference<Checkout> Forget(Fixture fixture) =>
        new(Checkout.Acquire("SEAT", fixture.Options("forgotten")));

    /// <summary>How many products are ahead of one that joins the queue now.</summary>
    private static async Task<long?> QueueLengthAsync(Fixture fixture)
    {
        await using Agent probe = await fixture.RegisterAsync("probe");
        await probe.QueueAsync(Seats(1), Timeout.InfiniteTimeSpan);
        long? position = probe.GetStatus().QueuePosition;
        await probe.RequestAsync(new Dictionary<string, long>());
        return position - 1;
    }

    /// <summary>The deadline is shorter than the time after which the server drops an inactive product.</summary>
    private static async Task UntilTheQueueIsEmptyAsync(Fixture fixture)
    {
        using var deadline = new CancellationTokenSource(TimeSpan.FromSeconds(15));
        while (await QueueLengthAsync(fixture) != 0)
        {
            await Task.Delay(100, deadline.Token);
        }
    }

    /// <summary>The context of a UI thread that is blocked, so it never runs what is posted to it.</summary>
    private sealed class BlockedContext : SynchronizationContext
    {
        public override void Post(SendOrPostCallback d, object? state)
        {
        }
    }
}
