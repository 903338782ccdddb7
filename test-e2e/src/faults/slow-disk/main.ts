// Makes a leader's disk a hundred times slower for ten seconds, and reports the effect on clients. Takes a minute.
// Needs root on Linux, and the cgroup v1 blkio controller.
import { faultProgram } from '../../harness/trial/fault-program.ts'
import { slowDisk } from './scenario.ts'

const USAGE = `npm run e2e -- slow-disk [--times 100] [--seconds 10] [--hang]

The kernel throttles the disk of a leader while a client writes with acks=all and another one asks this node for metadata.

  --times N      how many times slower the disk becomes
  --seconds N    for how long
  --hang         no write completes during this time`

const cli = faultProgram(USAGE, { times: '100', seconds: '10', hang: false })
const times = cli.whole('times', 1)
const writesPerSecond = (writeMs: number): number =>
  cli.values.hang ? 0 : Math.max(1, Math.round(1000 / (writeMs * times)))
await cli.finish(slowDisk({ writesPerSecond, seconds: cli.whole('seconds', 1) }))
