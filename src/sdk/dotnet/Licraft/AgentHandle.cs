using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Licraft;

/// <summary>A licraft_agent. It is freed when it is disposed and the last call that uses it has returned.</summary>
internal sealed class AgentHandle() : SafeHandleZeroOrMinusOneIsInvalid(ownsHandle: true)
{
    private const int UsualTextSize = 4096;

    /// <summary>Timers stop while the machine sleeps, but leases do not.</summary>
    private const ulong LongestPauseMs = 1000;

    private readonly TaskCompletionSource _freed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private GCHandle _clock;

    /// <summary>Completes when the agent has left its state directory.</summary>
    public Task Freed => _freed.Task;

    /// <summary>
    /// What the product has requested last, unless it has borrowed or returned licenses since. Only the call that has
    /// the turn uses it.
    /// </summary>
    public LicenseCounts? LastRequest { get; set; }

    public static unsafe AgentHandle Open(AgentOptions options)
    {
        string? directory = options.FullStateDirectory();
        string?[] settings = options.ToSettings();
        Native.Load();
        return Opened(options.Clock, context => Native.licraft_open(
            directory, settings, context == 0 ? null : &ClockCallback.Run, context));
    }

    public static AgentHandle StartCheckout(LicenseCounts licenses, CheckoutOptions options, RunScope scope)
    {
        string? directory = options.FullStateDirectory();
        string?[] settings = [$"scope={scope.Path}", .. options.ToSettings()];
        ulong waitMs = Arguments.Milliseconds(options.WaitTimeout, nameof(options.WaitTimeout));
        Native.Load();
        return Opened(null, _ => licenses.Pass(
            (items, length) => Native.licraft_checkout_start(directory, settings, items, length, waitMs)));
    }

    private static AgentHandle Opened(Func<ClockReading, ClockReading>? clock, Func<nint, AgentHandle> open)
    {
        ClockCallback.BeginCall();
        GCHandle context = clock is null ? default : GCHandle.Alloc(clock);
        AgentHandle agent = open(GCHandle.ToIntPtr(context));
        agent._clock = context;
        try
        {
            ClockCallback.EndCall();
            return agent.IsInvalid ? throw Native.LastError() : agent;
        }
        catch
        {
            // An invalid handle is never released.
            if (agent.IsInvalid)
            {
                agent.FreeClock();
            }
            agent.Dispose();
            throw;
        }
    }

    /// <summary>Calls a function that does not report errors.</summary>
    public T Read<T>(Func<AgentHandle, T> function)
    {
        ClockCallback.BeginCall();
        T value = function(this);
        ClockCallback.EndCall();
        return value;
    }

    /// <summary>Calls a function, and throws its error.</summary>
    public Native.Result Call(Func<AgentHandle, Native.Result> function)
    {
        Native.Result result = Read(function);
        return result == Native.Result.Error ? throw Native.LastError() : result;
    }

    /// <summary>Calls a function that writes a request file. Only one thread at a time may do this.</summary>
    public unsafe byte[] Export(Func<AgentHandle, Native.Result> function)
    {
        // The agent owns the data.
        using Reference reference = KeepOpen();
        if (Call(function) != Native.Result.Write)
        {
            throw new LicraftException("internal", "the native library has returned no request file");
        }
        Native.Action action = *Native.licraft_last_action(this);
        return new ReadOnlySpan<byte>((void*)action.Data, checked((int)action.Size)).ToArray();
    }

    public Native.Result Request(LicenseCounts licenses)
    {
        LastRequest = licenses;
        return Call(agent => licenses.Pass((items, length) => Native.licraft_request(agent, items, length, 0)));
    }

    public Native.Result Queue(LicenseCounts licenses, ulong limitMs)
    {
        LastRequest = licenses;
        return Call(agent => licenses.Pass((items, length) => Native.licraft_queue(agent, items, length, limitMs)));
    }

    public TimeSpan GetTimeUntilDue() => TimeSpan.FromMilliseconds(Read(Native.licraft_due_ms));

    /// <summary>The time until the next maintenance of a loop.</summary>
    public TimeSpan GetPause() => TimeSpan.FromMilliseconds(Math.Min(Read(Native.licraft_due_ms), LongestPauseMs));

    public long GetCount(string tag)
    {
        Arguments.CheckText(tag);
        return long.CreateSaturating(Read(agent => Native.licraft_count(agent, tag)));
    }

    public AgentStatus GetStatus()
    {
        ReadOnlyMemory<byte> json = ReadText((agent, buffer, size) => Native.licraft_status(agent, 0, buffer, size));
        return json.IsEmpty ? throw Native.LastError() : AgentStatus.Parse(json);
    }

    /// <summary>Waits for the network.</summary>
    public IReadOnlyDictionary<string, Availability> GetAvailable() =>
        Read(agent => Availability.Take(Native.licraft_agent_available(agent)));

    /// <summary>Calls a function that writes and returns as snprintf does.</summary>
    public ReadOnlyMemory<byte> ReadText(Func<AgentHandle, byte[], nuint, nuint> function)
    {
        byte[] buffer = new byte[UsualTextSize];
        while (true)
        {
            int size = checked((int)Read(agent => function(agent, buffer, (nuint)buffer.Length)));
            if (size < buffer.Length)
            {
                return buffer.AsMemory(0, size);
            }
            // The text can grow before the next call.
            buffer = new byte[2 * size];
        }
    }

    /// <summary>Keeps the agent usable until the result is disposed, even if this handle is disposed before.</summary>
    public Reference KeepOpen()
    {
        bool isAdded = false;
        DangerousAddRef(ref isAdded);
        return new Reference(this);
    }

    protected override bool ReleaseHandle()
    {
        Native.licraft_close(handle);
        FreeClock();
        _freed.SetResult();
        return true;
    }

    private void FreeClock()
    {
        if (_clock.IsAllocated)
        {
            _clock.Free();
        }
    }

    public readonly struct Reference(AgentHandle agent) : IDisposable
    {
        public void Dispose() => agent.DangerousRelease();
    }
}
