namespace Licraft;

/// <summary>
/// The licensing state of a product, which keeps its licenses between runs. Most products need only a
/// <see cref="Checkout"/>.
/// </summary>
/// <remarks>
/// Threads can share an agent. Its asynchronous calls take turns, and fail with a <see cref="LicraftException"/>. The
/// other methods never wait for the network. A cancelled call returns immediately, but if it has started, it finishes
/// in the background, because the server may already have its request.
/// </remarks>
public sealed class Agent : IDisposable, IAsyncDisposable
{
    private readonly AgentHandle _agent;
    private readonly CallQueue _calls = new();

    /// <summary>It has no timer, so it needs no disposal, which would race with calls.</summary>
    private readonly CancellationTokenSource _disposal = new();

    /// <summary>Opens the state directory, or creates it with a new key. This does not use the network.</summary>
    /// <param name="options">The product's settings. They replace the stored ones.</param>
    /// <exception cref="LicraftException">A setting is wrong, or the state can be neither read nor created.</exception>
    public Agent(AgentOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        _agent = AgentHandle.Open(options);
    }

    /// <summary>
    /// Occurs on a thread-pool thread when a task of <see cref="RunAsync"/> fails. The agent retries by itself. An
    /// exception from a handler goes to <see cref="System.Diagnostics.Trace"/>.
    /// </summary>
    public event EventHandler<MaintenanceFailedEventArgs>? MaintenanceFailed;

    /// <summary>The time until <see cref="MaintainAsync"/> has something to do. Each call can change it.</summary>
    public TimeSpan TimeUntilDue => Handle.GetTimeUntilDue();

    private bool IsDisposed => _disposal.IsCancellationRequested;

    private AgentHandle Handle => IsDisposed ? throw Disposed() : _agent;

    /// <summary>Returns how many of a license the product may use now.</summary>
    /// <param name="tag">The license's tag.</param>
    public long GetCount(string tag) => Handle.GetCount(tag);

    /// <summary>Returns the current status.</summary>
    public AgentStatus GetStatus() => Handle.GetStatus();

    /// <summary>
    /// Asks the server what the customer owns and what is free, by tag. This takes no seat, and records no denial.
    /// </summary>
    /// <param name="cancellationToken">Stops waiting for the call.</param>
    public Task<IReadOnlyDictionary<string, Availability>> GetAvailableAsync(
        CancellationToken cancellationToken = default) => TakeTurnAsync(_agent.GetAvailable, cancellationToken);

    /// <summary>Registers the product. A repeat with the same token gives the same instance.</summary>
    /// <param name="token">The registration token. Defaults to that of the connection string.</param>
    /// <param name="newKey">Whether to replace the product's key.</param>
    /// <param name="cancellationToken">Stops waiting for the call.</param>
    public Task RegisterAsync(
        string? token = null, bool newKey = false, CancellationToken cancellationToken = default) =>
        CallAsync(RegisterCall(token, newKey ? Native.NewKey : 0), cancellationToken);

    /// <summary>
    /// Requests exactly these licenses, and releases all others. It succeeds even if some are denied: see
    /// <see cref="AgentStatus.Denials"/>.
    /// </summary>
    /// <param name="licenses">The count for each tag.</param>
    /// <param name="cancellationToken">Stops waiting for the call.</param>
    public Task RequestAsync(IReadOnlyDictionary<string, long> licenses, CancellationToken cancellationToken = default)
    {
        var counts = new LicenseCounts(licenses);
        return TakeTurnAsync(() => _agent.Request(counts), cancellationToken);
    }

    /// <summary>
    /// Like <see cref="RequestAsync"/>, but joins the queue if too few seats are free. It returns with a
    /// <see cref="AgentStatus.QueuePosition"/>, and <see cref="RunAsync"/> takes the seats. Another request ends the
    /// wait.
    /// </summary>
    /// <param name="licenses">The count for each tag.</param>
    /// <param name="timeout">How long to stay in the queue, or <see cref="Timeout.InfiniteTimeSpan"/>.</param>
    /// <param name="cancellationToken">Stops waiting for the call.</param>
    public Task QueueAsync(
        IReadOnlyDictionary<string, long> licenses, TimeSpan timeout, CancellationToken cancellationToken = default)
    {
        var counts = new LicenseCounts(licenses);
        ulong limitMs = Arguments.Milliseconds(timeout);
        return TakeTurnAsync(() => _agent.Queue(counts, limitMs), cancellationToken);
    }

    /// <summary>
    /// Like <see cref="QueueAsync"/>, but returns when the wait is over. <see cref="GetCount"/> then tells whether the
    /// seats have come.
    /// </summary>
    /// <param name="licenses">The count for each tag.</param>
    /// <param name="timeout">How long to stay in the queue, or <see cref="Timeout.InfiniteTimeSpan"/>.</param>
    /// <param name="cancellationToken">Leaves the queue. The product then holds no more than before.</param>
    public Task WaitAsync(
        IReadOnlyDictionary<string, long> licenses, TimeSpan timeout, CancellationToken cancellationToken = default)
    {
        var wait = new SeatWait(_agent, _calls, new LicenseCounts(licenses), Arguments.Milliseconds(timeout));
        return UntilDisposalAsync(
            async token =>
            {
                await wait.RunAsync(token).ConfigureAwait(false);
                return Native.Result.Ok;
            },
            cancellationToken);
    }

    /// <summary>Like <see cref="RequestAsync"/>, but borrows the licenses for offline use.</summary>
    /// <param name="licenses">The count for each tag.</param>
    /// <param name="days">The period. With 0, the call only returns licenses.</param>
    /// <param name="cancellationToken">Stops waiting for the call.</param>
    public Task BorrowAsync(
        IReadOnlyDictionary<string, long> licenses, int days, CancellationToken cancellationToken = default) =>
        CallAsync(BorrowCall(licenses, days, 0), cancellationToken);

    /// <summary>Releases all floating seats. After the next start, <see cref="RunAsync"/> takes them again.</summary>
    /// <param name="cancellationToken">Stops waiting for the call.</param>
    public Task ReturnSeatsAsync(CancellationToken cancellationToken = default) =>
        CallAsync(EndingTheWait(Native.licraft_return_seats), cancellationToken);

    /// <summary>Replaces the product's key.</summary>
    /// <param name="cancellationToken">Stops waiting for the call.</param>
    public Task RenewKeyAsync(CancellationToken cancellationToken = default) =>
        CallAsync(agent => Native.licraft_renew_id(agent, Native.NewKey), cancellationToken);

    /// <summary>Ends the registration. Its licenses are free immediately.</summary>
    /// <param name="cancellationToken">Stops waiting for the call.</param>
    public Task DeregisterAsync(CancellationToken cancellationToken = default) =>
        CallAsync(EndingTheWait(agent => Native.licraft_deregister(agent, 0)), cancellationToken);

    /// <summary>Stores a usage record, which <see cref="RunAsync"/> or <see cref="ReportAsync"/> sends.</summary>
    /// <param name="tag">The tag of a license with a meter.</param>
    /// <param name="amount">How much the product has used.</param>
    /// <param name="duration">How long that use has lasted until now, in whole seconds.</param>
    /// <param name="cancellationToken">Stops waiting for the call.</param>
    public Task MeasureAsync(
        string tag, long amount, TimeSpan duration = default, CancellationToken cancellationToken = default)
    {
        Arguments.CheckText(tag);
        ArgumentOutOfRangeException.ThrowIfNegative(amount);
        ArgumentOutOfRangeException.ThrowIfLessThan(duration, TimeSpan.Zero);
        ulong seconds = (ulong)duration.TotalSeconds;
        return CallAsync(agent => Native.licraft_measure(agent, tag, (ulong)amount, seconds), cancellationToken);
    }

    /// <summary>Sends the usage records.</summary>
    /// <param name="token">A token, for the first report of a product that is not registered.</param>
    /// <param name="cancellationToken">Stops waiting for the call.</param>
    public Task ReportAsync(string? token = null, CancellationToken cancellationToken = default) =>
        CallAsync(ReportCall(token, 0), cancellationToken);

    /// <summary>Performs the most urgent task that is due, if any. <see cref="RunAsync"/> calls this.</summary>
    /// <param name="cancellationToken">Stops waiting for the call.</param>
    public Task MaintainAsync(CancellationToken cancellationToken = default) =>
        CallAsync(Native.licraft_maintain, cancellationToken);

    /// <summary>
    /// Renews the licenses, retries requests and sends usage records until it is stopped. Failures raise
    /// <see cref="MaintenanceFailed"/>.
    /// </summary>
    /// <param name="cancellationToken">Stops the loop, as disposal does. The task then completes normally.</param>
    public async Task RunAsync(CancellationToken cancellationToken = default)
    {
        ObjectDisposedException.ThrowIf(IsDisposed, this);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _disposal.Token);
        while (true)
        {
            try
            {
                await Task.Delay(_agent.GetPause(), stop.Token).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
                await MaintainAsync(stop.Token).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            }
            catch (LicraftException error)
            {
                Background.Warn(error.Message);
                Background.Raise(MaintenanceFailed, this, new MaintenanceFailedEventArgs(error));
            }
            catch (Exception error) when (error is OperationCanceledException or ObjectDisposedException
                && (IsDisposed || cancellationToken.IsCancellationRequested))
            {
                return;
            }
        }
    }

    /// <summary>Returns the request of <see cref="RegisterAsync"/> as a file, for an air-gapped product.</summary>
    /// <param name="token">The registration token. Defaults to that of the connection string.</param>
    /// <param name="cancellationToken">Stops waiting for the call.</param>
    public Task<byte[]> ExportRegisterAsync(string? token = null, CancellationToken cancellationToken = default) =>
        ExportAsync(RegisterCall(token, Native.ByFile), cancellationToken);

    /// <summary>Returns the request of <see cref="BorrowAsync"/> as a file.</summary>
    /// <inheritdoc cref="BorrowAsync" path="/param"/>
    public Task<byte[]> ExportBorrowAsync(
        IReadOnlyDictionary<string, long> licenses, int days, CancellationToken cancellationToken = default) =>
        ExportAsync(BorrowCall(licenses, days, Native.ByFile), cancellationToken);

    /// <summary>Returns a request to renew the ID certificate as a file.</summary>
    /// <param name="cancellationToken">Stops waiting for the call.</param>
    public Task<byte[]> ExportRenewIdAsync(CancellationToken cancellationToken = default) =>
        ExportAsync(agent => Native.licraft_renew_id(agent, Native.ByFile), cancellationToken);

    /// <summary>Returns the request of <see cref="DeregisterAsync"/> as a file.</summary>
    /// <param name="cancellationToken">Stops waiting for the call.</param>
    public Task<byte[]> ExportDeregisterAsync(CancellationToken cancellationToken = default) =>
        ExportAsync(agent => Native.licraft_deregister(agent, Native.ByFile), cancellationToken);

    /// <summary>Returns the request of <see cref="ReportAsync"/> as a file.</summary>
    /// <inheritdoc cref="ReportAsync" path="/param"/>
    public Task<byte[]> ExportReportAsync(string? token = null, CancellationToken cancellationToken = default) =>
        ExportAsync(ReportCall(token, Native.ByFile), cancellationToken);

    /// <summary>Imports the server's response to an exported request.</summary>
    /// <param name="response">The contents of the response file.</param>
    /// <param name="cancellationToken">Stops waiting for the call.</param>
    public Task ImportResponseAsync(ReadOnlyMemory<byte> response, CancellationToken cancellationToken = default)
    {
        // A cancelled call can outlast the caller's buffer.
        byte[] file = response.ToArray();
        return CallAsync(agent => Native.licraft_import(agent, file, (nuint)file.Length), cancellationToken);
    }

    /// <summary>
    /// Stops all waits and <see cref="RunAsync"/>, and leaves the state directory. The licenses stay in use. A call
    /// that is still running after two seconds finishes in the background.
    /// </summary>
    public void Dispose() => CloseAsync().GetAwaiter().GetResult();

    /// <inheritdoc cref="Dispose"/>
    public ValueTask DisposeAsync() => new(CloseAsync());

    private static Func<AgentHandle, Native.Result> RegisterCall(string? token, uint flags)
    {
        token ??= "";
        Arguments.CheckText(token);
        return agent => Native.licraft_register(agent, token, flags);
    }

    private static Func<AgentHandle, Native.Result> BorrowCall(
        IReadOnlyDictionary<string, long> licenses, int days, uint flags)
    {
        var counts = new LicenseCounts(licenses);
        ArgumentOutOfRangeException.ThrowIfNegative(days);
        return EndingTheWait(
            agent => counts.Pass((items, length) => Native.licraft_borrow(agent, items, length, (uint)days, flags)));
    }

    /// <summary>Marks a call that replaces the last request, so that a cancelled wait does not undo it.</summary>
    private static Func<AgentHandle, Native.Result> EndingTheWait(Func<AgentHandle, Native.Result> call) => agent =>
    {
        agent.LastRequest = null;
        return call(agent);
    };

    private static Func<AgentHandle, Native.Result> ReportCall(string? token, uint flags)
    {
        Arguments.CheckText(token ?? "", nameof(token));
        return agent => Native.licraft_report(agent, string.IsNullOrEmpty(token) ? null : token, flags);
    }

    private static ObjectDisposedException Disposed() => new(typeof(Agent).FullName);

    private Task CloseAsync()
    {
        // The token is set immediately, but the continuations of other callers must not run inside Dispose.
        _ = _disposal.CancelAsync();
        _agent.Dispose();
        return Background.AwaitCleanupAsync(_agent.Freed);
    }

    private Task<Native.Result> CallAsync(Func<AgentHandle, Native.Result> call, CancellationToken cancellationToken) =>
        TakeTurnAsync(() => _agent.Call(call), cancellationToken);

    private Task<byte[]> ExportAsync(Func<AgentHandle, Native.Result> call, CancellationToken cancellationToken) =>
        TakeTurnAsync(() => _agent.Export(call), cancellationToken);

    private Task<T> TakeTurnAsync<T>(Func<T> call, CancellationToken cancellationToken) =>
        UntilDisposalAsync(token => _calls.RunAsync(call, token), cancellationToken);

    /// <summary>Runs work that both the caller and disposal can stop, and tells the caller which one did.</summary>
    private async Task<T> UntilDisposalAsync<T>(
        Func<CancellationToken, Task<T>> work, CancellationToken cancellationToken)
    {
        ObjectDisposedException.ThrowIf(IsDisposed, this);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _disposal.Token);
        try
        {
            return await work(stop.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw Disposed();
        }
    }
}

/// <summary>The data of <see cref="Agent.MaintenanceFailed"/>.</summary>
/// <param name="exception">The value of <see cref="Exception"/>.</param>
public sealed class MaintenanceFailedEventArgs(LicraftException exception) : EventArgs
{
    /// <summary>Why the task has failed.</summary>
    public LicraftException Exception { get; } = exception;
}
