// Checks that `millrace chaos service` finds eight typical bugs in services built on four client libraries, and that it
// reports nothing for correct services. Takes five minutes, and needs Python and Apache Kafka's jars.
import { readdirSync } from 'node:fs'
import { checkService, formatServiceReport } from '@millrace/testing'
import { exitWith, program } from '../../harness/program.ts'
import { inParallel, range } from '../../harness/batches.ts'
import { CLIENTS, ORDERS } from './clients.ts'

const USAGE = `npm run e2e -- service-bugs [--runs 1] [--only bugs|correct|CLIENT|NAME]... [--jobs 4] [--quick] [--verbose] [--json]

A bug counts as found if the scenario that is meant for it fails. A correct service must pass, and every scenario that
applies to it must be exercised. --quick runs only the scenario that is meant for a bug, and --verbose prints all reports.`

interface Service {
  readonly name: string
  readonly client: keyof typeof CLIENTS
  readonly mode?: string
  /** The scenario that must find the bug, or undefined for a correct service. */
  readonly foundBy?: string
}

const SERVICES: readonly Service[] = [
  { name: 'auto-commit-runs-ahead', client: 'python', mode: 'auto-commit', foundBy: 'kill-before-output' },
  { name: 'correct-auto-commit', client: 'python', mode: 'auto-commit' },
  { name: 'state-across-rebalance', client: 'python', foundBy: 'move-partition' },
  { name: 'correct-python', client: 'python' },
  { name: 'send-not-awaited', client: 'millrace', foundBy: 'kill-before-output' },
  { name: 'correct-millrace', client: 'millrace' },
  { name: 'effect-not-idempotent', client: 'millrace', mode: 'queue', foundBy: 'kill-before-commit' },
  { name: 'correct-queue', client: 'millrace', mode: 'queue' },
  { name: 'commit-before-work', client: 'kafkajs', foundBy: 'kill-after-commit' },
  { name: 'marked-done-too-early', client: 'kafkajs', foundBy: 'kill-before-output' },
  { name: 'correct-kafkajs', client: 'kafkajs' },
  { name: 'offsets-outside-transaction', client: 'java', foundBy: 'kill-before-commit' },
  { name: 'zombie-not-fenced', client: 'java', foundBy: 'pause-until-replaced' },
  { name: 'correct-java', client: 'java' },
]

const { values, say, whole } = program(USAGE, {
  runs: '1',
  jobs: '4',
  only: [],
  quick: false,
  verbose: false,
  json: false,
})

/**
 * Lists the charges that the service has made. Each is a file named `ID.SUFFIX`, so an ID that occurs twice is a
 * duplicate charge.
 */
function charges(directory: string): readonly string[] {
  return readdirSync(directory).map((name) => name.replace(/\..*/, ''))
}

async function isJudgedCorrectly(
  { name, client, mode = '', foundBy }: Service,
  command: readonly string[],
): Promise<boolean> {
  const report = await checkService({
    command,
    env: { MODE: mode, BUG: foundBy === undefined ? '' : name },
    inputs: { orders: ORDERS },
    outputs: ['invoices'],
    ...(client === 'java' ? { guarantee: 'exactly-once' } : { effects: charges }),
    ...(values.quick && foundBy !== undefined && { scenarios: [foundBy] }),
  })
  const failed = report.runs.filter(({ outcome }) => outcome === 'failed').map((run) => run.name)
  const isCorrect =
    foundBy === undefined ? report.runs.every(({ outcome }) => outcome === 'passed') : failed.includes(foundBy)
  say(`${name}: ${report.verdict} ${failed.join(', ')}`)
  if (values.verbose || !isCorrect) say(formatServiceReport(report))
  return isCorrect
}

async function main(): Promise<boolean> {
  const runs = whole('runs', 1)
  const chosen = SERVICES.filter(
    ({ name, client, foundBy }) =>
      values.only.length === 0 ||
      values.only.some((word) => [name, client, foundBy === undefined ? 'correct' : 'bugs'].includes(word)),
  )
  if (chosen.length === 0) throw new Error(`--only: the services are ${SERVICES.map(({ name }) => name).join(', ')}`)
  const commands = new Map<string, readonly string[]>()
  for (const client of new Set(chosen.map((service) => service.client))) commands.set(client, await CLIENTS[client]())
  const rows = chosen.map((service) => ({ ...service, runs, correct: 0, meanSeconds: 0 }))
  await inParallel(
    range(runs).flatMap(() => rows),
    whole('jobs', 1),
    async (row) => {
      const startMs = performance.now()
      const judging = isJudgedCorrectly(row, commands.get(row.client) ?? [])
      if (await judging.catch((error: Error) => say(`${row.name}: ${error.message}`))) row.correct++
      row.meanSeconds += (performance.now() - startMs) / 1_000 / runs
    },
  )
  say('')
  for (const { name, client, foundBy, correct, meanSeconds } of rows)
    say(
      `${name.padEnd(29)}${client.padEnd(10)}${foundBy === undefined ? 'passed' : 'found '} ${correct} of ${runs}, ${meanSeconds.toFixed(0)} s each`,
    )
  if (values.json) process.stdout.write(`${JSON.stringify(rows)}\n`)
  return rows.every(({ correct }) => correct === runs)
}

await exitWith(main())
