import type { World } from '@millrace/base'
import { SystemClock } from './clock.ts'
import { NodeCompute } from './compute.ts'
import { CryptoRandom } from './random.ts'
import { TcpStreams } from './streams/tcp-streams.ts'
import { SystemTimers } from './timers.ts'

/** Creates the subset of the production `World` for a process that runs no node. It loads neither gRPC nor LevelDB. */
export function basicWorld(): Pick<World, 'clock' | 'timers' | 'random' | 'streams' | 'compute'> {
  const clock = new SystemClock()
  const timers = new SystemTimers(clock)
  return { clock, timers, random: new CryptoRandom(), streams: new TcpStreams(), compute: new NodeCompute() }
}
