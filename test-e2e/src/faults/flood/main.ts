// Floods nodes that have little memory with producers, groups and other state, beside a well-behaved service. Takes
// three to ten minutes per cluster. Needs root on Linux.
import { whyNoMemoryCgroup } from '../../harness/cluster/memory-cgroup.ts'
import { RELEASE_0_2, releasedProgram } from '../../harness/cluster/released-program.ts'
import { cleanAtSignal, exitWith, program } from '../../harness/program.ts'
import { markdownTable } from '../../harness/report/markdown-table.ts'
import { FLOOD_KINDS, type FloodKind } from './floods.ts'
import { failures, latencyFailures, type Report, slowdown, Trial } from './trial.ts'

const USAGE = `npm run e2e -- flood [--kinds LIST] [--alone] [--seconds N] [--released] [--json]

Each node runs in a memory cgroup. The service's p99 is measured without a flood, while the budgets fill, and while the
flood is refused. Then a node is killed and the service restarts. The run fails if a node crashes, or if the service
gets an error, or loses or duplicates a record. A single flood also fails if it raises the p99 more than tenfold before
the kill, so run it on an idle machine.

  --kinds LIST      the floods (default: ${FLOOD_KINDS.join()})
  --alone           runs each flood on a cluster of its own, instead of all together
  --seconds N       how long they last, with the kill in the middle (default: the kill follows 15 s of refusals)
  --speed PERCENT   scales their rates (default: 100); an overloaded node slows them down
  --nodes N         the number of nodes (default: 3)
  --memory MIB      the limit of each node (default: 512)
  --set NAME=VALUE  a setting of the nodes; can be repeated
  --released        floods version 0.2 without a limit, then opens and prunes its directories with this version`

const MIB = 2 ** 20
const options = program(USAGE, {
  kinds: FLOOD_KINDS.join(),
  alone: false,
  seconds: '',
  speed: '100',
  nodes: '3',
  memory: '512',
  set: [],
  released: false,
  json: false,
})
let running: Trial | null = null

function format({ service, p99Ms, floods, nodes, findings }: Report): string {
  const list = (figures: object): string =>
    Object.entries(figures)
      .map((pair) => pair.join(' '))
      .join(', ')
  const floodRows = floods.map(({ kind, outcomes, namedAfterSeconds }) => [
    kind,
    list(outcomes),
    String(namedAfterSeconds ?? '–'),
  ])
  const nodeRows = nodes.map(({ id, peakBytes, oomKills, budgets }) => [
    ...[id, Math.round(peakBytes / MIB), oomKills].map(String),
    budgets
      .map(({ kind, usedBytes, budgetBytes }) => `${kind} ${Math.round((100 * usedBytes) / budgetBytes)}%`)
      .join(', '),
  ])
  return [
    markdownTable(['flood', 'responses', 'named by doctor after s'], floodRows),
    markdownTable(['node', 'peak MiB', 'OOM kills', 'budgets used'], nodeRows),
    findings.map(({ severity, message }) => `${severity}: ${message}`).join('\n'),
    `Service: ${service.orders} orders, ${service.lost} lost, ${service.duplicated} duplicated; p99 in ms: ${list(p99Ms)}`,
  ].join('\n\n')
}

function summarize(reports: readonly Report[]): string {
  const phases = ['quiet', 'filling', 'refused', 'after the kill'] as const
  const rows = reports.map((report) =>
    [
      report.floods.map(({ kind }) => kind).join(', '),
      report.refusedAfterSeconds,
      ...phases.map((phase) => report.p99Ms[phase]),
      slowdown(report).toFixed(1),
      report.connectMs,
      Math.round(Math.max(...report.nodes.map(({ peakBytes }) => peakBytes)) / MIB),
    ].map((cell) => String(cell ?? '–')),
  )
  const latencies = phases.map((phase) => `p99 ms ${phase}`)
  return markdownTable(['flood', 'refused after s', ...latencies, 'slowdown', 'slowest connect ms', 'peak MiB'], rows)
}

async function runTrial(kinds: readonly FloodKind[]): Promise<Report> {
  const { values } = options
  const trial = await Trial.prepare({
    kinds,
    seconds: values.seconds === '' ? null : options.whole('seconds', 1),
    speed: options.whole('speed', 1) / 100,
    nodes: options.whole('nodes', 1),
    memoryBytes: options.whole('memory', 128) * MIB,
    properties: values.set,
    say: (text) => options.say(text),
  })
  running = trial
  try {
    return await (values.released ? trial.runAfter(await releasedProgram(RELEASE_0_2)) : trial.run())
  } finally {
    running = null
    await trial.stop()
  }
}

async function main(): Promise<boolean> {
  const { values } = options
  const missing = whyNoMemoryCgroup()
  if (missing !== null) throw new Error(missing)
  const names = values.kinds.split(',')
  const kinds = FLOOD_KINDS.filter((kind) => names.includes(kind))
  if (kinds.length !== names.length) throw new Error(`--kinds ${values.kinds}: choose from ${FLOOD_KINDS.join()}`)
  cleanAtSignal(async () => running?.stop())
  const reports: Report[] = []
  const missed: string[] = []
  for (const together of values.alone ? kinds.map((kind) => [kind]) : [kinds]) {
    const report = await runTrial(together)
    reports.push(report)
    process.stdout.write(values.json ? `${JSON.stringify(report)}\n` : `${format(report)}\n\n`)
    const slow = together.length === 1 && !values.released ? latencyFailures(report) : []
    missed.push(...[...failures(report), ...slow].map((failure) => `${together.join()}: ${failure}`))
  }
  if (!values.json && !values.released) process.stdout.write(`${summarize(reports)}\n`)
  for (const failure of missed) options.say(`FAILED: ${failure}`)
  return missed.length === 0
}

await exitWith(main())
