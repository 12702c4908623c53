using System.Text;

namespace Licraft;

/// <summary>
/// Licenses that are held until this is disposed. A checkout takes them from the license files of the machine, or else
/// it registers the product, waits for free seats, and renews them in the background. Threads can share it.
/// </summary>
/// <remarks>
/// <para>
/// If a license is counted by run, each checkout holds its own seats. Only a nested checkout uses the seats of the
/// outer one: it starts later in the method that has acquired the outer one, or in what that method calls or starts.
/// </para>
/// <para>
/// The garbage collector never ends a checkout. If the process exits without disposing it, its seats are free when
/// their lease expires.
/// </para>
/// </remarks>
public sealed partial class Checkout : IDisposable, IAsyncDisposable
{
    /// <summary>A wait looks for its result often at first, because a free seat comes within milliseconds.</summary>
    private static readonly TimeSpan s_firstPause = TimeSpan.FromMilliseconds(5);
    private static readonly TimeSpan s_longestPause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_watchInterval = TimeSpan.FromMilliseconds(250);

    private readonly AgentHandle _agent;
    private readonly RunScope _scope;
    private readonly IProgress<AgentStatus>? _progress;
    private readonly Lazy<Task> _release;
    private volatile bool _isAcquired;
    private volatile bool _isDisposed;

    private Checkout(AgentHandle agent, RunScope scope, IProgress<AgentStatus>? progress)
    {
        _agent = agent;
        _scope = scope;
        _progress = progress;
        _release = new Lazy<Task>(() => Background.Run(CheckIn));
        _ = WatchAsync();
    }

    /// <summary>
    /// Occurs on a thread-pool thread when a seat is lost or reclaimed, and when it is back. Disposal does not raise
    /// it. An exception from a handler goes to <see cref="System.Diagnostics.Trace"/>.
    /// </summary>
    public event EventHandler<HeldChangedEventArgs>? HeldChanged;

    /// <summary>
    /// False while a seat is lost or reclaimed, and after disposal. The checkout requests a lost seat again by itself,
    /// unless it is idle.
    /// </summary>
    public bool IsHeld => ReadOr(false, agent => agent.Read(Native.licraft_held));

    /// <summary>Gets one license, and waits for it if none is free.</summary>
    /// <param name="tag">The license's tag in the vendor's catalog.</param>
    /// <param name="options">The product's settings.</param>
    /// <param name="cancellationToken">Ends the wait, and leaves the queue.</param>
    /// <exception cref="LicenseDeniedException">The license is denied, or the wait has timed out.</exception>
    /// <exception cref="LicraftException">The product cannot register, or reach or trust the server.</exception>
    public static Task<Checkout> AcquireAsync(
        string tag, CheckoutOptions options, CancellationToken cancellationToken = default)
    {
        Arguments.CheckText(tag);
        return AcquireAsync(new Dictionary<string, long> { [tag] = 1 }, options, cancellationToken);
    }

    /// <summary>Gets all of these licenses, and waits for them if too few are free.</summary>
    /// <param name="licenses">The count for each tag.</param>
    /// <param name="options">The product's settings.</param>
    /// <param name="cancellationToken">Ends the wait, and leaves the queue.</param>
    /// <exception cref="LicenseDeniedException">A license is denied, or the wait has timed out.</exception>
    /// <exception cref="LicraftException">The product cannot register, or reach or trust the server.</exception>
    public static Task<Checkout> AcquireAsync(
        IReadOnlyDictionary<string, long> licenses,
        CheckoutOptions options,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(options);
        // This method is not async, so that the scope stays in the caller's flow.
        return StartAsync(new LicenseCounts(licenses), options, RunScope.Enter(), cancellationToken);
    }

    /// <inheritdoc cref="AcquireAsync(string, CheckoutOptions, CancellationToken)"/>
    public static Checkout Acquire(string tag, CheckoutOptions options, CancellationToken cancellationToken = default)
    {
        return Result(AcquireAsync(tag, options, cancellationToken));
    }

    /// <inheritdoc cref="AcquireAsync(IReadOnlyDictionary{string, long}, CheckoutOptions, CancellationToken)"/>
    public static Checkout Acquire(
        IReadOnlyDictionary<string, long> licenses,
        CheckoutOptions options,
        CancellationToken cancellationToken = default)
    {
        return Result(AcquireAsync(licenses, options, cancellationToken));
    }

    /// <summary>
    /// Starts to get all of these licenses, and returns without waiting for the server, so that the product can show
    /// <see cref="GetNotices"/> during the wait. <see cref="EnsureAsync"/> has the result. Dispose the checkout even if
    /// that fails.
    /// </summary>
    /// <param name="licenses">The count for each tag.</param>
    /// <param name="options">The product's settings.</param>
    /// <exception cref="LicraftException">A setting is wrong, or the state can be neither read nor created.</exception>
    public static Checkout Start(IReadOnlyDictionary<string, long> licenses, CheckoutOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        var counts = new LicenseCounts(licenses);
        var scope = RunScope.Enter();
        return new Checkout(AgentHandle.StartCheckout(counts, options, scope), scope, options.WaitProgress);
    }

    /// <summary>
    /// Returns immediately while the licenses are held. It ends <see cref="Idle"/>, and waits for a lost or reclaimed
    /// seat.
    /// </summary>
    /// <param name="cancellationToken">
    /// Ends this wait. The checkout still wants its seats, so dispose it to leave the queue.
    /// </param>
    /// <exception cref="LicenseDeniedException">A license is denied, or the wait has timed out.</exception>
    /// <exception cref="LicraftException">The product cannot reach or trust the server.</exception>
    /// <exception cref="ObjectDisposedException">The checkout is disposed before or during the wait.</exception>
    public async Task EnsureAsync(CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        (long? QueuePosition, string? Outage) reported = default;
        for (TimeSpan pause = s_firstPause; !Poll(); pause = pause * 2 < s_longestPause ? pause * 2 : s_longestPause)
        {
            AgentStatus? status = _progress is null ? null : GetStatus();
            if (status is not null && (status.QueuePosition, status.Outage) != reported)
            {
                reported = (status.QueuePosition, status.Outage);
                _progress?.Report(status);
            }
            await Task.Delay(pause, cancellationToken).ConfigureAwait(false);
        }
        if (!_isAcquired)
        {
            _isAcquired = true;
            _scope.Open();
        }
    }

    /// <inheritdoc cref="EnsureAsync"/>
    public void Ensure(CancellationToken cancellationToken = default) =>
        EnsureAsync(cancellationToken).GetAwaiter().GetResult();

    /// <summary>
    /// Borrows the licenses for use without a network. With 0 days, it returns them, and the product goes on with a
    /// lease.
    /// </summary>
    /// <param name="days">At most 365. The vendor or the administrator can allow fewer.</param>
    /// <param name="cancellationToken">Stops waiting for the request, which continues in the background.</param>
    /// <exception cref="LicenseDeniedException">Borrowing is denied.</exception>
    /// <exception cref="ServerUnreachableException">No server has responded within a few seconds.</exception>
    public Task BorrowAsync(int days, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(days);
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        cancellationToken.ThrowIfCancellationRequested();
        return Background.Run(() => _agent.Call(agent => Native.licraft_checkout_borrow(agent, (uint)days)))
            .WaitAsync(cancellationToken);
    }

    /// <inheritdoc cref="BorrowAsync"/>
    public void Borrow(int days, CancellationToken cancellationToken = default) =>
        BorrowAsync(days, cancellationToken).GetAwaiter().GetResult();

    /// <summary>
    /// Reports that the product does no licensed work until the next <see cref="EnsureAsync"/>. After the
    /// administrator's idle timeout, its seats go to those who wait. Repeated calls keep the time of the first one.
    /// </summary>
    public void Idle()
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        _agent.Call(Native.licraft_idle);
    }

    /// <summary>Returns how many of a license the product may use now, without using the network.</summary>
    /// <param name="tag">The license's tag.</param>
    /// <returns>The count, which is 0 after disposal.</returns>
    public long GetCount(string tag) => ReadOr(0, agent => agent.GetCount(tag));

    /// <summary>Returns the current status, without using the network.</summary>
    public AgentStatus GetStatus()
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        return _agent.GetStatus();
    }

    /// <summary>
    /// Returns what a product without a console should show its user: a trial, the last day of a grace period or of a
    /// borrowed license, and the result of <c>LICRAFT_BORROW</c>. While a license is missing, it also has the queue
    /// position, that no server can be reached, and why a license file does not help. The checkout also writes these
    /// messages to standard error.
    /// </summary>
    public IReadOnlyList<string> GetNotices()
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        string lines = Encoding.UTF8.GetString(_agent.ReadText(Native.licraft_notices).Span);
        return lines.Split('\n', StringSplitOptions.RemoveEmptyEntries);
    }

    /// <summary>Releases the licenses and disposes the checkout, but unlike disposal, reports a failure.</summary>
    /// <param name="cancellationToken">Stops waiting for the release, which continues in the background.</param>
    /// <exception cref="LicraftException">The seats stay in use until their lease expires.</exception>
    public Task ReleaseAsync(CancellationToken cancellationToken = default)
    {
        _isDisposed = true;
        _scope.Close();
        return _release.Value.WaitAsync(cancellationToken);
    }

    /// <summary>
    /// Releases the licenses, except borrowed ones. A failure goes to <see cref="System.Diagnostics.Trace"/>. This
    /// waits for the server, so a UI thread should use <see cref="DisposeAsync"/>.
    /// </summary>
    public void Dispose() => ReleaseQuietlyAsync().GetAwaiter().GetResult();

    /// <summary>
    /// Releases the licenses, except borrowed ones. A failure goes to <see cref="System.Diagnostics.Trace"/>.
    /// </summary>
    public ValueTask DisposeAsync() => new(ReleaseQuietlyAsync());

    /// <summary>Blocking is safe on a UI thread, because no continuation of the SDK needs that thread.</summary>
    private static Checkout Result(Task<Checkout> acquisition) => acquisition.GetAwaiter().GetResult();

    private static async Task<Checkout> StartAsync(
        LicenseCounts licenses, CheckoutOptions options, RunScope scope, CancellationToken cancellationToken)
    {
        // Opening the state directory can block.
        AgentHandle agent = await Task.Run(() => AgentHandle.StartCheckout(licenses, options, scope), cancellationToken)
            .ConfigureAwait(false);
        var checkout = new Checkout(agent, scope, options.WaitProgress);
        try
        {
            await checkout.EnsureAsync(cancellationToken).ConfigureAwait(false);
        }
        catch
        {
            // The product may hold some of the licenses, or a queue position.
            Task release = checkout.ReleaseQuietlyAsync();
            await release.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await Background.AwaitCleanupAsync(release).ConfigureAwait(false);
            throw;
        }
        return checkout;
    }

    /// <summary>Returns whether the licenses are held, or throws why they will not come.</summary>
    private bool Poll()
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        try
        {
            return _agent.Call(agent => Native.licraft_checkout_poll(agent, 0)) == Native.Result.Ok;
        }
        catch (LicraftException) when (_isDisposed)
        {
            // The release has interrupted the wait, which is no denial.
            throw new ObjectDisposedException(GetType().FullName);
        }
    }

    /// <summary>
    /// Raises the event. Its timer also keeps the checkout reachable: a finalizer must not release the seats of a
    /// product that still runs.
    /// </summary>
    private async Task WatchAsync()
    {
        bool wasHeld = true;
        while (!_isDisposed)
        {
            await Task.Delay(s_watchInterval).ConfigureAwait(false);
            if (_isAcquired && HeldChanged is not null && IsHeld != wasHeld && !_isDisposed)
            {
                wasHeld = !wasHeld;
                Background.Raise(HeldChanged, this, new HeldChangedEventArgs(wasHeld));
            }
        }
    }

    private T ReadOr<T>(T afterDisposal, Func<AgentHandle, T> read)
    {
        try
        {
            return _isDisposed ? afterDisposal : read(_agent);
        }
        catch (ObjectDisposedException)
        {
            // Another thread has disposed the checkout since the test above.
            return afterDisposal;
        }
    }

    private Task ReleaseQuietlyAsync() =>
        Background.TraceFailureAsync(ReleaseAsync(), "the licenses were not released");

    private Native.Result CheckIn()
    {
        using (_agent)
        {
            return _agent.Call(Native.licraft_checkin);
        }
    }
}

/// <summary>The data of <see cref="Checkout.HeldChanged"/>.</summary>
/// <param name="isHeld">The value of <see cref="IsHeld"/>.</param>
public sealed class HeldChangedEventArgs(bool isHeld) : EventArgs
{
    /// <summary>Whether the checkout has all its licenses.</summary>
    public bool IsHeld { get; } = isHeld;
}
