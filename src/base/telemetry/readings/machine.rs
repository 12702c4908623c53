//! Metrics of this process and its machine.

use super::Readings;
use machine::Host;
use sysinfo::{ProcessRefreshKind, ProcessesToUpdate, System};

/// The names without our prefix are the same in all client libraries of Prometheus.
pub fn of_machine(readings: &mut Readings, host: &Host) {
    let version = env!("CARGO_PKG_VERSION").to_owned();
    readings.info("licraft_build", "The program that runs", vec![("version", version)]);
    let dropped = crate::stderr::dropped_lines() as f64;
    readings.counter("licraft_log_lines_dropped", "Log lines that standard error did not take", dropped);
    let disk = host.load().resources;
    if disk.disk_total > 0 {
        let free = disk.disk_total.saturating_sub(disk.disk_used);
        readings.gauge("licraft_disk_free_bytes", "Free on the disk that holds the data", free as f64);
        readings.gauge("licraft_disk_size_bytes", "Size of the disk that holds the data", disk.disk_total as f64);
    }
    let Ok(pid) = sysinfo::get_current_pid() else { return };
    let Ok(mut system) = System::new() else { return };
    let wanted = ProcessRefreshKind::nothing().with_cpu().with_memory();
    system.refresh_processes_specifics(ProcessesToUpdate::Some(&[pid]), false, wanted);
    let Some(process) = system.process(pid) else { return };
    let cpu = process.accumulated_cpu_time() as f64 / 1e3;
    readings.counter("process_cpu_seconds", "Processor time that this process has used", cpu);
    readings.gauge("process_resident_memory_bytes", "Memory that this process holds", process.memory() as f64);
    readings.gauge("process_start_time_seconds", "When this process started", process.start_time() as f64);
    let count = |files: Option<usize>| files.map(|files| files as f64);
    readings.gauge("process_open_fds", "Files and connections that are open", count(process.open_files()));
    readings.gauge("process_max_fds", "How many may be open", count(process.open_files_limit()));
}
