// Shared benchmark helpers, which open a log directory on disk or in memory, and measure CPU time.
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Done, World } from '@millrace/base'
import { memoryWorld, productionWorld } from '@millrace/runtime'
import {
  DEFAULT_LOG_CONFIG,
  type LogConfig,
  type LogDirectory,
  type LogDirectoryOptions,
  type LogEvents,
  openLogDirectory,
  type OpenedLogs,
  type PartitionLog,
} from '../src/index.ts'

export interface BenchDirectory {
  readonly world: World
  readonly path: string
  readonly directory: LogDirectory
  remove(): void
}

/** Opens a log directory in memory, or on disk under `DIR` (by default the system's temporary directory). */
export async function benchDirectory(
  kind: 'disk' | 'memory',
  options: Partial<LogDirectoryOptions> = {},
): Promise<BenchDirectory> {
  const world = kind === 'disk' ? productionWorld({ logger: { level: 'error' } }) : memoryWorld({ name: 'bench' })
  const path = kind === 'disk' ? mkdtempSync(join(process.env['DIR'] ?? '/tmp', 'millrace-bench-')) : '/bench'
  const directory = openDirectory(world, path, options)
  await awaitCall<OpenedLogs>((done) => directory.open(done))
  return { world, path, directory, remove: () => kind === 'disk' && rmSync(path, { recursive: true }) }
}

export function openDirectory(world: World, path: string, options: Partial<LogDirectoryOptions> = {}): LogDirectory {
  return openLogDirectory(world, {
    path,
    directoryId: 'leJlINeBTOClbIlklGKT0w',
    flushMode: 'fsync',
    reserveBytes: 1 << 20,
    ...options,
  })
}

export function awaitCall<T>(call: (done: Done<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => call((error, value) => (error === null ? resolve(value) : reject(error))))
}

export const SILENT: LogEvents = { durable: () => undefined, failed: () => undefined }

export function createLogs(
  bench: BenchDirectory,
  count: number,
  events: (at: number) => LogEvents,
  config: LogConfig = DEFAULT_LOG_CONFIG,
): Promise<PartitionLog[]> {
  return Promise.all(
    Array.from({ length: count }, (_, partition) =>
      awaitCall<PartitionLog>((done) =>
        bench.directory.create(
          {
            topic: 'bench',
            topicId: 'leJlINeBTOClbIlklGKT0w',
            partition,
            config,
            startOffset: 0,
            events: events(partition),
          },
          done,
        ),
      ),
    ),
  )
}
