import { type DiskCall, DiskWatchdog, type DiskWatchdogOptions, HEALTH, type World } from '@millrace/base'

const SNAPSHOT_BYTES_PER_TIMEOUT = 8 * 1024 * 1024

type Hooks = Required<Pick<DiskWatchdogOptions, 'isBlocked' | 'probe' | 'changed'>>

/** Returns the watchdog for the disk of the metadata log, which logs when a stall begins and ends. */
export function watchMetadataDisk(world: World, path: string, hooks: Hooks): DiskWatchdog {
  const changed = (stalled: boolean, file: string): void => {
    const problem = hooks.isBlocked() ? 'is full, or the process lacks file handles or memory' : 'hangs or is very slow'
    if (stalled)
      world.log.warn(
        { path },
        `the disk of the metadata log ${problem}: this node is the active controller only if no other one can be. Check the disk`,
      )
    else world.log.info({ path }, 'the disk of the metadata log has recovered: this node can be the active controller')
    hooks.changed(stalled, file)
  }
  return new DiskWatchdog({ world, path, timeoutMs: HEALTH.metadataDiskStallMs, ...hooks, changed })
}

/** Describes the write of a snapshot. It gets more time than a log write, because it needs several syncs. */
export function snapshotCall(path: string, bytes: number, run: DiskCall<void>['run']): DiskCall<void> {
  return { path, extraTimeouts: 1 + bytes / SNAPSHOT_BYTES_PER_TIMEOUT, run }
}
