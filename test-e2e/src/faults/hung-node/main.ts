// Keeps one of three real nodes faulty, and measures the end-to-end latency of kcat's records during the fault. Takes
// five minutes. Needs root on Linux, and kcat. The slow disk needs the cgroup v1 blkio controller.
import { whyNoThrottle } from '@millrace/chaos'
import { faultProgram } from '../../harness/trial/fault-program.ts'
import { hungNode, type NodeFault, SICKNESSES } from './scenario.ts'

const USAGE = `npm run e2e -- hung-node [--only TEXT] [--seconds 30]

One node stays broken while kcat writes to all partitions and reads them in a group. Prints the longest time from a producer to the consumer.
Meanwhile kafkajs writes to a partition that node 1 leads, and another client asks the broken node for metadata.

  --only TEXT   only the faults with this text in their names
  --seconds N   how long a fault lasts before new clients start`

const cli = faultProgram(USAGE, { only: '', seconds: '30' })
const isPossible = (name: NodeFault): boolean => SICKNESSES[name].kind !== 'slow' || whyNoThrottle() === null
const faults = (Object.keys(SICKNESSES) as NodeFault[])
  .filter(isPossible)
  .filter((name) => name.includes(cli.values.only))
if (faults.length === 0)
  throw new Error(`--only ${cli.values.only}: no fault of this machine has this text in its name`)
await cli.finish(hungNode({ faults, forMs: cli.whole('seconds', 1) * 1000, goalMs: 15_000, timeoutMs: 90_000 }))
