import type { FatalCode, Logger, Random, World } from '@millrace/base'
import type { Incarnation, Network, Schedule, SimStorage } from '../interfaces.ts'
import type { SimClock } from './clock.ts'
import { SimCompute } from './compute.ts'
import { IncarnationEnded } from '../schedule/incarnation.ts'
import { SimTimers } from './timers.ts'

export interface SimWorldDeps {
  readonly schedule: Schedule
  readonly incarnation: Incarnation
  /** The machine's name on the network. */
  readonly host: string
  readonly clock: SimClock
  /** A random source for this process alone, so that its draws do not affect other processes. */
  readonly random: Random
  readonly storage: SimStorage
  readonly network: Network
  readonly log: Logger
  /** Called when the node stops because of a fatal error. The process exits when this returns. */
  readonly fatal?: (code: FatalCode, cause: unknown) => void
}

/** Builds the simulated `World` of one process. Calls that are still pending when the process exits never complete. */
export function simWorld(deps: SimWorldDeps): World {
  const { schedule, incarnation, host, storage, network, random, log } = deps
  const clock = deps.clock.ofProcess()
  return {
    clock,
    timers: new SimTimers(schedule, incarnation, clock, random.fork('timers')),
    random: random.fork('node'),
    disk: storage.disk(incarnation),
    peers: network.peers(host, incarnation),
    streams: network.streams(host, incarnation),
    raftStore: storage.raftStores(incarnation),
    compute: new SimCompute(schedule, incarnation, random.fork('compute')),
    log,
    fatal: (code, cause) => {
      log.error({ code, cause }, 'the node stops because of a fatal error')
      if (!incarnation.over) deps.fatal?.(code, cause)
      schedule.end(incarnation)
      throw new IncarnationEnded(incarnation, cause)
    },
  }
}
