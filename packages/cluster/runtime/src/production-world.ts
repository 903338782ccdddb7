import { performance } from 'node:perf_hooks'
import { RateLimitedLog } from '@millrace/base'
import type { Clock, FatalCode, Logger, World } from '@millrace/base'
import { SystemClock } from './clock.ts'
import { NodeCompute } from './compute.ts'
import { NodeDisk } from './disk/node-disk.ts'
import { processLogger } from './logger.ts'
import type { LoggerOptions } from './logger.ts'
import { openObjectStore } from './objects/open-object-store.ts'
import { GrpcPeers } from './peers/grpc-peers.ts'
import { LevelStoreFactory } from './raft-store/level-store-factory.ts'
import { CryptoRandom } from './random.ts'
import { TcpStreams } from './streams/tcp-streams.ts'
import { SystemTimers } from './timers.ts'
import { NodeTls } from './tls/node-tls.ts'

/** The exit code of a node that stopped because of an error. */
export const FATAL_EXIT_CODES: Readonly<Record<FatalCode, number>> = {
  'broken-invariant': 70,
  'disk-failed': 74,
  'store-failed': 75,
  'mixed-versions': 78,
}

const FATAL_REASONS: Readonly<Record<FatalCode, string>> = {
  'broken-invariant': 'internal error, please report it with its cause',
  'disk-failed': 'no log directory can be read and written; repair a disk and restart the node',
  'store-failed': 'the metadata log cannot be used; check its disk and the cause',
  'mixed-versions': 'an earlier version is still running; stop all nodes, then start them with this version',
}

/** Options of {@link productionWorld}. */
export interface ProductionOptions {
  readonly logger?: LoggerOptions
  /** A logger to use instead of creating one from the `logger` options. */
  readonly log?: Logger
  /** Exits the process and must not return; default: `process.exit`. */
  readonly exit?: (code: number) => never
}

/**
 * Creates the `World` for a node that runs in its own process, using the machine's real files, sockets, clocks and
 * random numbers.
 */
export function productionWorld(options: ProductionOptions = {}): World {
  const clock = new SystemClock()
  const timers = new SystemTimers(clock)
  const log = options.log ?? processLogger(options.logger)
  const limited = new RateLimitedLog(log, clock)
  return {
    clock,
    timers,
    random: new CryptoRandom(),
    disk: new NodeDisk(),
    peers: new GrpcPeers(limited),
    streams: new TcpStreams(),
    tls: new NodeTls(log, limited),
    openObjectStore,
    raftStore: new LevelStoreFactory({ timers, log }),
    compute: new NodeCompute(),
    log,
    processTimes,
    fatal: fatalExit(clock, log, options.exit ?? process.exit),
  }
}

function processTimes(): { readonly cpuMs: number; readonly busyMs: number } {
  const { user, system } = process.cpuUsage()
  return { cpuMs: Math.round((user + system) / 1000), busyMs: Math.round(performance.eventLoopUtilization().active) }
}

/** Logs a fatal error and exits. The exit code indicates the kind of error to a supervisor. */
export function fatalExit(clock: Clock, log: Logger, exit: (code: number) => never): World['fatal'] {
  return (code, cause) => {
    log.error({ code, cause, upUs: clock.monotonicUs() }, `the node is stopping: ${FATAL_REASONS[code]}`)
    return exit(FATAL_EXIT_CODES[code])
  }
}
