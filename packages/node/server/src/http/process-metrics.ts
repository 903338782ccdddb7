// These metrics have the names and labels of prom-client's default metrics, so that dashboards for Node work.
import { readdir, readFile } from 'node:fs/promises'
import { totalmem } from 'node:os'
import { constants, type EventLoopUtilization, performance, PerformanceObserver } from 'node:perf_hooks'
import { setInterval } from 'node:timers'
import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8'
import { type Exposition, gauge, Histogram, histogram, memoryLimitBytes, STATE_BUDGETS } from '@millrace/base'
import { cgroupMemoryUse } from '@millrace/runtime/cgroup'

const TICK_MS = 100
const SPAN_MS = 30_000
const GC = histogram('nodejs_gc_duration_seconds', ['kind'], 'Duration of garbage collections.')
const GC_KINDS = {
  minor: constants.NODE_PERFORMANCE_GC_MINOR,
  major: constants.NODE_PERFORMANCE_GC_MAJOR,
  incremental: constants.NODE_PERFORMANCE_GC_INCREMENTAL,
  weakcb: constants.NODE_PERFORMANCE_GC_WEAKCB,
}
const MEMORY_USED = gauge('millrace_memory_used_bytes', ['scope'], 'Memory in use in the heap, process or cgroup.')
const MEMORY_LIMIT = gauge('millrace_memory_limit_bytes', ['scope'], 'Memory limit of the heap, process or cgroup.')
const LAG_QUANTILES = { min: 0, p50: 0.5, p90: 0.9, p99: 0.99, max: 1 }

/**
 * The monitor shared by all nodes in the process. It starts on the first scrape, so that it costs nothing if unused.
 */
let monitor: RuntimeMonitor | null = null

/** Adds the CPU, memory, file descriptor and event loop metrics of this process. */
export async function addProcessMetrics(into: Exposition): Promise<void> {
  const { user, system } = process.cpuUsage()
  const heap = getHeapStatistics()
  const [open, max] = await countDescriptors()
  const add = (name: string, help: string, value: number | null): void => into.addAll(name, help, [[{}, value]])
  add('process_cpu_seconds_total', 'CPU time of the process.', (user + system) / 1e6)
  add('process_cpu_user_seconds_total', 'CPU time in user mode.', user / 1e6)
  add('process_cpu_system_seconds_total', 'CPU time in the kernel.', system / 1e6)
  add(
    'process_start_time_seconds',
    'Start of the process since the Unix epoch.',
    Math.round(performance.timeOrigin / 1000),
  )
  add('process_resident_memory_bytes', 'Resident memory of the process.', residentBytes())
  add('process_open_fds', 'Number of open file descriptors.', open)
  add('process_max_fds', 'Limit of open file descriptors.', max)
  add('nodejs_heap_size_used_bytes', 'Used part of the heap.', heap.used_heap_size)
  add('nodejs_heap_size_total_bytes', 'Size of the heap.', heap.total_heap_size)
  add('nodejs_heap_size_limit_bytes', 'Size at which the heap is exhausted.', heap.heap_size_limit)
  add('nodejs_external_memory_bytes', 'Memory of buffers outside of the heap.', heap.external_memory)
  const [major = '', minor = '', patch = ''] = process.versions.node.split('.')
  into.addAll('nodejs_version_info', 'The version of Node.', [[{ version: process.version, major, minor, patch }, 1]])
  addHeapSpaces(into)
  addMemoryLimits(into)
  monitor ??= new RuntimeMonitor()
  monitor.addMetrics(into)
}

/**
 * Returns the resident set size, or null if it cannot be read. On Linux, the read needs a file descriptor, and a scrape
 * must succeed even when the process has run out of descriptors.
 */
function residentBytes(): number | null {
  try {
    return process.memoryUsage.rss()
  } catch {
    return null
  }
}

/** Returns the number of open file descriptors and their limit. Both are null except on Linux. */
async function countDescriptors(): Promise<readonly [open: number | null, max: number | null]> {
  const open = await readdir('/proc/self/fd').catch(() => null)
  const max = /^Max open files +(\d+)/m.exec(await readFile('/proc/self/limits', 'utf8').catch(() => ''))
  return [open?.length ?? null, max === null ? null : Number(max[1])]
}

/** Adds each limit at which the node can run out of memory. For the heap, only the old generation counts. */
function addMemoryLimits(into: Exposition): void {
  const oldSpaces = getHeapSpaceStatistics().filter((space) => !space.space_name.startsWith('new_'))
  const scopes = {
    heap: {
      usedBytes: oldSpaces.reduce((sum, space) => sum + space.space_used_size, 0),
      limitBytes: STATE_BUDGETS.heap,
    },
    process: { usedBytes: residentBytes(), limitBytes: memoryLimitBytes() ?? totalmem() },
    cgroup: cgroupMemoryUse(),
  }
  for (const [scope, use] of Object.entries(scopes)) {
    into.add(MEMORY_USED, [scope], use?.usedBytes ?? null)
    into.add(MEMORY_LIMIT, [scope], use?.limitBytes ?? null)
  }
}

function addHeapSpaces(into: Exposition): void {
  const spaces = getHeapSpaceStatistics()
  const sizes = { total: 'space_size', used: 'space_used_size', available: 'space_available_size' } as const
  for (const [name, field] of Object.entries(sizes))
    into.addAll(
      `nodejs_heap_space_size_${name}_bytes`,
      `The ${name} size of a heap space.`,
      spaces.map((space) => [{ space: space.space_name.replace(/_space$/, '') }, space[field]]),
    )
}

interface Tick {
  readonly atMs: number
  readonly lagMs: number
  readonly usage: EventLoopUtilization
}

/**
 * Watches the event loop and the garbage collector. Scrapes reset nothing, so multiple scrapers see the same values.
 */
class RuntimeMonitor {
  private readonly ticks: Tick[] = []
  private readonly collections = new Map(Object.values(GC_KINDS).map((kind) => [kind, new Histogram()]))

  constructor() {
    this.tick()
    setInterval(() => this.tick(), TICK_MS).unref()
    new PerformanceObserver((list) => {
      for (const entry of list.getEntries()) {
        const { detail } = entry as { readonly detail?: { readonly kind: number } }
        this.collections.get(detail?.kind ?? -1)?.record(Math.round(entry.duration * 1000))
      }
    }).observe({ entryTypes: ['gc'] })
  }

  addMetrics(into: Exposition): void {
    const { ticks } = this
    const add = (name: string, help: string, value: number): void =>
      into.addAll(`nodejs_eventloop_${name}`, `${help} of the event loop in the last 30 seconds.`, [[{}, value]])
    const lags = ticks.map(({ lagMs }) => lagMs / 1000).sort((a, b) => a - b)
    const mean = lags.reduce((sum, lag) => sum + lag, 0) / lags.length
    // The first scrape has no earlier sample, so it reports the utilization since startup.
    const since = ticks.length > 1 ? ticks[0]?.usage : undefined
    add('utilization', 'Utilization', performance.eventLoopUtilization(since).utilization)
    for (const name of ['lag_seconds', 'lag_mean_seconds']) add(name, 'Mean lag', mean)
    for (const [name, quantile] of Object.entries(LAG_QUANTILES))
      add(`lag_${name}_seconds`, `Lag (${name})`, lags[Math.ceil(quantile * (lags.length - 1))] as number)
    for (const [name, kind] of Object.entries(GC_KINDS))
      into.addHistogram(GC, [name], this.collections.get(kind) as Histogram)
  }

  private tick(): void {
    const { ticks } = this
    const atMs = performance.now()
    const lagMs = Math.max(0, atMs - (ticks.at(-1)?.atMs ?? atMs) - TICK_MS)
    ticks.push({ atMs, lagMs, usage: performance.eventLoopUtilization() })
    while (atMs - (ticks[0] as Tick).atMs > SPAN_MS) ticks.shift()
  }
}
