// Makes the disk of a leader a hundred times slower for ten seconds, with the journal on the event loop and without. Reports what clients notice.
// Takes a minute. Needs root on Linux, with the blkio controller of version 1 of control groups.
import { median } from '../cluster/members/pauses.ts'
import { cleanAtSignal, exitWith, program } from '../program.ts'
import { LEADER, type Seen, SlowLeader, whyNoSlowDisk } from './slow-leader.ts'

const USAGE = `npm run e2e -- slow-disk [--times 100] [--seconds 10] [--hang] [--limits 2,0]

The kernel throttles the disk of a leader while a client writes with acks=all and another one asks this node for metadata.

  --times N      how many times slower the disk becomes
  --seconds N    for how long
  --hang         no write ends during this time
  --limits LIST  one run for each of these values of journal.event.loop.limit.ms; with 0 the journal stays on the thread pool`

const options = program(USAGE, { times: '100', seconds: '10', hang: false, limits: '2,0' })
const seconds = options.whole('seconds', 1)
const times = options.whole('times', 1)
let running: SlowLeader | null = null

function report({ acknowledged, longestGapMs, answersMs, leaders, loopWrites, blockedMs }: Seen): string {
  const ms = (value: number): string => `${value.toFixed(value < 10 ? 1 : 0)} ms`
  return [
    `  acknowledged meanwhile: ${acknowledged} records, none for ${ms(longestGapMs)} at most`,
    `  answers of node ${LEADER}: ${answersMs.length}, median ${ms(median(answersMs))}, slowest ${ms(Math.max(...answersMs))}`,
    `  leaders: ${leaders.join(', then ')}`,
    `  writes on the event loop: ${loopWrites}, which blocked it for ${ms(blockedMs)}`,
  ].join('\n')
}

async function run(limitMs: number): Promise<boolean> {
  const slow = await SlowLeader.prepare([`journal.event.loop.limit.ms=${limitMs}`])
  running = slow
  try {
    await slow.start()
    const writeMs = slow.writeMs()
    if (limitMs > 0) await slow.untilOnLoop()
    const writesPerSecond = options.values.hang ? 0 : Math.max(1, Math.round(1000 / (writeMs * times)))
    const trouble = `a write takes ${writeMs.toFixed(2)} ms, then the disk takes ${writesPerSecond} per second for ${seconds} s`
    options.say(`journal.event.loop.limit.ms=${limitMs}: ${trouble}`)
    options.say(report(await slow.suffer({ writesPerSecond, seconds })))
    const since = performance.now()
    if (limitMs > 0) {
      await slow.untilOnLoop()
      options.say(`  on the event loop again after ${((performance.now() - since) / 1000).toFixed(1)} s`)
    }
    const { acknowledged, lost } = await slow.check()
    options.say(`  all replicas are in sync; lost: ${lost.length} of ${acknowledged} records`)
    return lost.length === 0
  } finally {
    await slow.stop()
  }
}

async function main(): Promise<boolean> {
  const missing = whyNoSlowDisk()
  if (missing !== null) throw new Error(`no disk can be made slow here: ${missing}`)
  let good = true
  for (const limit of options.values.limits.split(',')) good = (await run(Number(limit))) && good
  return good
}

cleanAtSignal(async () => running?.stop())
await exitWith(main())
