// Floods nodes that have little memory with producers, groups and other state, beside a well-behaved service. Takes
// seven minutes. Needs root on Linux.
import { whyNoMemoryCgroup } from '../../harness/cluster/memory-cgroup.ts'
import { LAST_RELEASE, releasedProgram } from '../../harness/cluster/released-program.ts'
import { cleanAtSignal, exitWith, program } from '../../harness/program.ts'
import { markdownTable } from '../../harness/report/markdown-table.ts'
import { FLOOD_KINDS } from './floods.ts'
import { failures, type Report, Trial } from './trial.ts'

const USAGE = `npm run e2e -- flood [--kinds LIST] [--seconds 300] [--released] [--json]

Each node runs in a memory cgroup. In the middle of the flood, one is killed and the service restarts. The run fails if
a node crashes, or if the service gets an error, or loses or duplicates a record.

  --kinds LIST      the floods that run together (default: ${FLOOD_KINDS.join()})
  --seconds N       how long they last
  --speed PERCENT   scales their rates (default: 100)
  --nodes N         the number of nodes (default: 3)
  --memory MIB      the limit of each node (default: 512)
  --set NAME=VALUE  a setting of the nodes; can be repeated
  --released        floods the last release without a limit, then opens and prunes its directories with this version`

const MIB = 2 ** 20
const options = program(USAGE, {
  kinds: FLOOD_KINDS.join(),
  seconds: '300',
  speed: '100',
  nodes: '3',
  memory: '512',
  set: [],
  released: false,
  json: false,
})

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

async function main(): Promise<boolean> {
  const { values } = options
  const missing = whyNoMemoryCgroup()
  if (missing !== null) throw new Error(missing)
  const names = values.kinds.split(',')
  const kinds = FLOOD_KINDS.filter((kind) => names.includes(kind))
  if (kinds.length !== names.length) throw new Error(`--kinds ${values.kinds}: choose from ${FLOOD_KINDS.join()}`)
  const trial = await Trial.prepare({
    kinds,
    seconds: options.whole('seconds', 1),
    speed: options.whole('speed', 1) / 100,
    nodes: options.whole('nodes', 1),
    memoryBytes: options.whole('memory', 128) * MIB,
    properties: values.set,
    say: (text) => options.say(text),
  })
  cleanAtSignal(() => trial.stop())
  try {
    const report = await (values.released ? trial.runAfter(await releasedProgram(LAST_RELEASE)) : trial.run())
    process.stdout.write(`${values.json ? JSON.stringify(report) : format(report)}\n`)
    for (const failure of failures(report)) options.say(`FAILED: ${failure}`)
    return failures(report).length === 0
  } finally {
    await trial.stop()
  }
}

await exitWith(main())
