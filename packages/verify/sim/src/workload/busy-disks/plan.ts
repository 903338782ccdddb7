import type { Draw } from '@millrace/base'
import type { DiskSpeed } from '@millrace/sim-world'

export const MIB: number = 2 ** 20
export const NEIGHBORS = ['replay', 'bulk-load', 'compaction', 'catch-up', 'disk-move'] as const
export type Neighbor = (typeof NEIGHBORS)[number]

/** The workloads that compete with a low-volume producer for a broker's disks. */
export interface BusyDisksPlan {
  readonly speed: DiskSpeed
  readonly neighbors: readonly Neighbor[]
  /** The number of partitions for the replay and for the bulk load. */
  readonly partitions: number
  /** The size of the neighbors' batches. */
  readonly batchBytes: number
}

/** Disk speeds of a typical cloud volume, a faster volume and a high-latency volume. */
const VOLUMES = [
  { bytesPerSecond: 125e6, iops: 3_000, latencyUs: 1_000 },
  { bytesPerSecond: 250e6, iops: 6_000, latencyUs: 500 },
  { bytesPerSecond: 125e6, iops: 3_000, latencyUs: 5_000 },
]

/** Draws a plan. Any five consecutive seeds cover every kind of noisy neighbor. */
export function drawBusyDisks(draw: Draw, seed: number): BusyDisksPlan {
  const othersPercent = draw.pick([0, 30, 60])
  return {
    speed: { ...draw.pick(VOLUMES), cacheBytes: 2 * MIB },
    neighbors: NEIGHBORS.filter((_, at) => at === seed % NEIGHBORS.length || draw.chance(othersPercent)),
    partitions: draw.pick([1, 6, 12]),
    batchBytes: draw.pick([60_000, 250_000, 1_000_000]),
  }
}

export function describeBusyDisks({ speed, neighbors, partitions, batchBytes }: BusyDisksPlan): string {
  const disks = `${speed.bytesPerSecond / 1e6} MB/s, ${speed.iops} IOPS and ${speed.latencyUs / 1_000} ms`
  return `disks of ${disks}; neighbors: ${neighbors.join(', ')}; ${partitions} partitions, batches of ${batchBytes} bytes`
}
