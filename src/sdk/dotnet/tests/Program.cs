// Tests what the conformance suite cannot see: cancellation, disposal, events and arguments. A test framework would
// need a package registry. The optional argument is the connection string of a server with 20 unused seats of SEAT,
// which are counted by instance, and 100 of SOLVER, which are counted by run.

using System.Diagnostics;
using Licraft.Tests;

List<Func<Fixture, Task>> tests =
[
    OfflineTests.WrongArgumentsAreNamedAsync,
    OfflineTests.PathsAndErrorsKeepTheirLettersAsync,
    OfflineTests.AClockCannotThrowIntoTheLibraryOrReenterItAsync,
    OfflineTests.DisposalCanRaceAnyCallAsync,
    OfflineTests.AForgottenAgentIsFreedAsync,
    OfflineTests.NeitherCancellationNorDisposalWaitsForAHungServerAsync,
    OfflineTests.AHandlerCanThrowAndDisposeTheAgentAsync,
    OfflineTests.ThePlatformsProxyKeepsTheDomainOfALoginAsync,
];
if (args.Length > 0)
{
    tests.AddRange(
    [
        ServerTests.ACancelledCheckoutLeavesTheQueueAsync,
        ServerTests.ACancelledOrDisposedWaitLeavesTheQueueAsync,
        ServerTests.ACancelledWaitDoesNotUndoALaterRequestAsync,
        ServerTests.ACheckoutOutlivesGarbageCollectionAsync,
        ServerTests.DisposalCanRaceAnyCallOfACheckoutAsync,
        ServerTests.AHandlerCanThrowAndDisposeTheCheckoutAsync,
        ServerTests.BlockingCallsWorkOnAUiThreadAsync,
        ServerTests.AStartedCheckoutShowsItsQueuePositionAsync,
        ServerTests.AvailableCountsTheSeatsThatAreHeldAsync,
        ServerTests.NestingFollowsTheAsyncFlowAsync,
    ]);
}
// A call that finishes in the background can outlast its test, and must still find its directory and its server.
using var fixtures = new Fixtures();
foreach (Func<Fixture, Task> test in tests)
{
    var elapsed = Stopwatch.StartNew();
    Console.Write($"{test.Method.Name}: ");
    try
    {
        await test(fixtures.Create(args.FirstOrDefault())).WaitAsync(Expect.Patience);
    }
    catch (Exception error)
    {
        Console.WriteLine($"FAILED\n{error}");
        return 1;
    }
    Console.WriteLine($"ok, {elapsed.ElapsedMilliseconds} ms");
}
Console.WriteLine($"Passed: {tests.Count}.");
return 0;
