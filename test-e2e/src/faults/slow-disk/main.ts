// Makes a leader's disk a hundred times slower for ten seconds, and reports the effect on clients. Takes a minute.
// Needs root on Linux, and the cgroup v1 blkio controller.
import { median } from '../../harness/report/statistics.ts'
import { cleanAtSignal, exitWith, program } from '../../harness/program.ts'
import { LEADER, type Observation, SlowLeader, whyNoSlowDisk } from './slow-leader.ts'

const USAGE = `npm run e2e -- slow-disk [--times 100] [--seconds 10] [--hang]

The kernel throttles the disk of a leader while a client writes with acks=all and another one asks this node for metadata.

  --times N      how many times slower the disk becomes
  --seconds N    for how long
  --hang         no write completes during this time`

const options = program(USAGE, { times: '100', seconds: '10', hang: false })
const seconds = options.whole('seconds', 1)
const times = options.whole('times', 1)
let running: SlowLeader | null = null

function report({ acknowledged, longestGapMs, answersMs, leaders }: Observation): string {
  const ms = (value: number): string => `${value.toFixed(value < 10 ? 1 : 0)} ms`
  return [
    `  acknowledged meanwhile: ${acknowledged} records, none for ${ms(longestGapMs)} at most`,
    `  responses of node ${LEADER}: ${answersMs.length}, median ${ms(median(answersMs))}, slowest ${ms(Math.max(...answersMs))}`,
    `  leaders: ${leaders.join(', then ')}`,
  ].join('\n')
}

async function main(): Promise<boolean> {
  const missing = whyNoSlowDisk()
  if (missing !== null) throw new Error(`no disk can be made slow here: ${missing}`)
  const slow = await SlowLeader.prepare()
  running = slow
  try {
    await slow.start()
    const writeMs = slow.writeMs()
    const writesPerSecond = options.values.hang ? 0 : Math.max(1, Math.round(1000 / (writeMs * times)))
    const trouble = `a write takes ${writeMs.toFixed(2)} ms, then the disk takes ${writesPerSecond} per second for ${seconds} s`
    options.say(trouble)
    options.say(report(await slow.suffer({ writesPerSecond, seconds })))
    const { acknowledged, lost } = await slow.check()
    options.say(`  all replicas are in sync; lost: ${lost.length} of ${acknowledged} records`)
    return lost.length === 0
  } finally {
    await slow.stop()
  }
}

cleanAtSignal(async () => running?.stop())
await exitWith(main())
