import { BrokenInvariant } from '@millrace/base'
import type { World } from '@millrace/base'
import { MemoryLogger, SeededRandom } from '@millrace/runtime'
import { VirtualStreams } from '../network/virtual-streams.ts'
import { SimCompute } from './compute.ts'
import { VirtualTime } from './virtual-time.ts'

/** The world of a class under test. */
export interface TestWorld extends World {
  readonly time: VirtualTime
  /** The server's connections, for which the test acts as the client. */
  readonly streams: VirtualStreams
  readonly log: MemoryLogger
}

/**
 * Creates a world whose clock the test advances. Using its disk, peers or Raft stores throws, unless `overrides`
 * provides them.
 */
export function testWorld(
  overrides: Partial<Pick<World, 'disk' | 'peers' | 'raftStore' | 'random'>> = {},
  time = new VirtualTime(),
): TestWorld {
  const random = new SeededRandom('test world')
  return {
    time,
    clock: time,
    timers: time,
    random,
    streams: new VirtualStreams(time),
    log: new MemoryLogger(),
    compute: new SimCompute(time.schedule, time.incarnation, random.fork('compute')),
    disk: missing('disk'),
    peers: missing('peers'),
    raftStore: missing('raftStore'),
    fatal: (code, cause) => {
      throw new BrokenInvariant(`${code}: ${String(cause)}`)
    },
    ...overrides,
  }
}

function missing<Part extends 'disk' | 'peers' | 'raftStore'>(part: Part): World[Part] {
  const get = (_: object, name: string | symbol): never => {
    throw new BrokenInvariant(`this test provides no ${part}, and ${String(name)} was used`)
  }
  return new Proxy({}, { get }) as World[Part]
}
