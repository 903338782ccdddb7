// Applies faults and operations to examples/shop on a secured cluster under load. After each event, checks the data
// against the shop's ledger.
// Takes up to half an hour for all events, and needs PostgreSQL.
import { cleanAtSignal, exitWith, program } from '../../harness/program.ts'
import { markdownTable } from '../../harness/report/markdown-table.ts'
import { ordinaryChanges } from './changes.ts'
import type { ShopEvent } from './event.ts'
import { EVENTS, eventsNamed, randomPairs } from './events.ts'
import { EventRunner, type Outcome } from './runner.ts'

const USAGE = `npm run e2e -- shop [options]

  --event NAME  run this event, or two at once with NAME+NAME; may be repeated
  --all         run every event (the default without --event, --changes and --pairs)
  --changes N   then make the ordinary changes in N random orders, each on a new shop
  --pairs N     then run N random pairs of events at once
  --seed N      selects the orders and the pairs (default 1)
  --minutes N   begin no further order or pair after this time
  --bail        stop at the first event that fails
  --json        print the outcomes as JSON

Events: ${EVENTS.map(({ name }) => name).join(', ')}`

const run = program(USAGE, {
  event: [],
  all: false,
  changes: '0',
  pairs: '0',
  seed: '1',
  minutes: null,
  bail: false,
  json: false,
})

function* plan(): Generator<readonly ShopEvent[]> {
  const [named, pairs, seed] = [run.values.event.map(eventsNamed), run.whole('pairs', 0), run.whole('seed', 0)]
  const endMs = run.values.minutes === undefined ? Infinity : run.whole('minutes', 1) * 60_000
  const orders = Array.from({ length: run.whole('changes', 0) }, (_, at) => [ordinaryChanges(seed + at)])
  yield* named
  if (run.values.all || named.length + orders.length + pairs === 0) yield* EVENTS.map((event) => [event])
  for (const events of [...orders, ...randomPairs(seed, pairs)]) {
    if (performance.now() > endMs) return
    yield events
  }
}

function rowOf({ event, seconds, orders, crashes, problems }: Outcome): string[] {
  const restarts = Object.entries(crashes).map(([service, count]) => `${service} ${count}`)
  return [event, String(seconds), String(orders), restarts.join(', ') || '-', problems.length === 0 ? 'ok' : 'FAILED']
}

function report(outcome: Outcome): void {
  const [event, seconds, orders, crashes, verdict] = rowOf(outcome)
  run.say(`${event}: ${verdict} after ${seconds} s and ${orders} orders; crashes: ${crashes}`)
  for (const problem of outcome.problems) run.say(`  ${problem}`)
  if (outcome.problems.length === 0) return
  run.say(`  The logs are in ${outcome.logs.join(' and ')}. To repeat it: npm run e2e -- shop --event ${event}`)
}

async function main(): Promise<boolean> {
  const runner = new EventRunner((line) => run.say(`  ${line}`))
  cleanAtSignal(() => runner.close())
  const outcomes: Outcome[] = []
  try {
    for (const events of plan()) {
      run.say(`${events.map(({ name }) => name).join('+')} ...`)
      const outcome = await runner.run(events)
      outcomes.push(outcome)
      report(outcome)
      if (run.values.bail && outcome.problems.length > 0) break
    }
  } finally {
    await runner.close()
  }
  const table = markdownTable(['Event', 'Seconds', 'Orders', 'Crashes', 'Verdict'], outcomes.map(rowOf))
  process.stdout.write(run.values.json ? `${JSON.stringify(outcomes)}\n` : `\n${table}\n`)
  return outcomes.every(({ problems }) => problems.length === 0)
}

await exitWith(main())
