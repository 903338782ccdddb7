import type { FatalCode, Logger, Random, World } from '@millrace/base'
import type { Life, Network, Schedule, SimStorage } from '../interfaces.ts'
import type { SimClock } from './clock.ts'
import { SimCompute } from './compute.ts'
import { LifeEnded } from '../schedule/life.ts'
import { SimTimers } from './timers.ts'

/** What the world of one process is made of. */
export interface SimWorldParts {
  readonly schedule: Schedule
  readonly life: Life
  /** The machine's name on the network. */
  readonly host: string
  readonly clock: SimClock
  /** Not shared with other processes, so that a number drawn by one does not change what another draws. */
  readonly random: Random
  readonly storage: SimStorage
  readonly network: Network
  readonly log: Logger
  /** Called when the node stops because of a fatal error. The process exits when this returns. */
  readonly fatal?: (code: FatalCode, cause: unknown) => void
}

/** The outside world of one process. Once the process has exited, none of its pending calls completes. */
export function simWorld(parts: SimWorldParts): World {
  const { schedule, life, host, storage, network, random, log } = parts
  const clock = parts.clock.ofProcess()
  return {
    clock,
    timers: new SimTimers(schedule, life, clock, random.fork('timers')),
    random: random.fork('node'),
    disk: storage.disk(life),
    peers: network.peers(host, life),
    streams: network.streams(host, life),
    raftStore: storage.raftStores(life),
    compute: new SimCompute(schedule, life, random.fork('compute')),
    log,
    fatal: (code, cause) => {
      log.error({ code, cause }, 'the node stops because of a fatal error')
      if (!life.over) parts.fatal?.(code, cause)
      schedule.end(life)
      throw new LifeEnded(life, cause)
    },
  }
}
