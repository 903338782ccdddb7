// Stages six incidents on three nodes, and checks that `millrace doctor` names the cause of each. With `--drill`,
// stages one undisclosed incident for you to diagnose. Takes five minutes. Needs a free core, or `doctor` will also
// report that the nodes are waiting for a CPU.
import { setTimeout as sleep } from 'node:timers/promises'
import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { jsonLines, run } from '../../../../packages/cli/test/command.ts'
import { freePorts } from '../../../../packages/node/testing/src/ports.ts'
import { cleanAtSignal, exitWith, program } from '../../harness/program.ts'
import { type Incident, listIncidents } from './incidents.ts'
import { APPLICATIONS, Stage } from './stage.ts'

const USAGE = `npm run e2e -- incidents [--seed 1] [--only NAME]... [--json]
npm run e2e -- incidents --drill [--seed 1] [--minutes 10] [--reveal]

Under a healthy load, doctor must report nothing. For each incident it must name the cause within a minute, and no other.

  --seed N       selects the broker and the application, and the incident of a drill
  --only NAME    slow-disk, slow-follower, event-loop, quota, rejected-writes or downstream-outage
  --drill        stages one incident without saying which, and prints the addresses of the cluster
  --minutes N    for how long the drill's cluster runs
  --reveal       prints the solution of the drill with this seed, and starts nothing`

const DEADLINE_MS = 60_000
const HEALTHY_MS = 45_000
/** The period that the brokers' diagnostics cover. */
const SPAN_MS = 30_000
const POLL_MS = 8_000

const options = program(USAGE, { seed: '1', only: [], json: false, drill: false, minutes: '10', reveal: false })
const { only, json, drill, reveal } = options.values
const seed = options.whole('seed', 0)
const minutes = options.whole('minutes', 1)
const draw = new Draw(new SeededRandom(`incidents ${seed}`))
const all = listIncidents(draw.between(1, 3), draw.pick(APPLICATIONS))
for (const name of only)
  if (!all.some((incident) => incident.name === name)) throw new Error(`--only ${name}: --help lists the incidents`)
const incidents = all.filter(({ name }) => only.length === 0 || only.includes(name))
const hidden = draw.pick(incidents)

interface Outcome {
  readonly name: string
  readonly passed: boolean
  readonly seconds: number
  readonly findings: readonly string[]
}

/**
 * Runs `doctor` until it reports the expected findings or the time is up. Ignores findings about this machine's free
 * space.
 */
async function watch(
  { cluster }: Stage,
  ms: number,
  isDone: (findings: readonly string[]) => boolean,
): Promise<Pick<Outcome, 'seconds' | 'findings'>> {
  const beganMs = performance.now()
  for (;;) {
    await sleep(POLL_MS)
    const results = jsonLines(await run(['doctor', '--json', '-b', cluster.bootstrap.join(',')]))
    if (results.length === 0) throw new Error('doctor has not reached the cluster')
    const findings = results
      .filter(({ severity, check }) => severity !== 'ok' && check !== 'disks')
      .map(({ message, fix }) => [message, fix].join(' '))
    const elapsedMs = performance.now() - beganMs
    if (isDone(findings) || elapsedMs + POLL_MS > ms) return { seconds: Math.round(elapsedMs / 1000), findings }
  }
}

async function checkHealthy(stage: Stage): Promise<Outcome> {
  const seen = await watch(stage, HEALTHY_MS, (findings) => findings.length > 0)
  return { name: 'healthy', passed: seen.findings.length === 0 && stage.acknowledged > 0, ...seen }
}

/** Checks that `doctor` stops reporting an incident once it is over. */
async function checkRecovery(stage: Stage): Promise<Outcome> {
  await sleep(SPAN_MS - POLL_MS)
  const { seconds, findings } = await watch(stage, DEADLINE_MS, (found) => found.length === 0)
  return { name: 'recovery', passed: findings.length === 0, seconds: seconds + (SPAN_MS - POLL_MS) / 1000, findings }
}

async function checkIncident(stage: Stage, incident: Incident): Promise<Outcome> {
  const { name, subject, expected } = incident
  options.say(`staging ${name} for ${subject}`)
  await incident.set(stage, 'on')
  const seen = await watch(stage, DEADLINE_MS, (findings) => findings.length > 0)
  await incident.set(stage, 'off')
  return { name, passed: seen.findings.length > 0 && seen.findings.every((text) => expected.test(text)), ...seen }
}

function report(outcome: Outcome): boolean {
  const { name, passed, seconds, findings } = outcome
  options.say([`${passed ? 'ok' : 'FAILED'}: ${name}, after ${seconds} s`, ...findings].join('\n    '))
  if (json) process.stdout.write(`${JSON.stringify(outcome)}\n`)
  return passed
}

async function checkAll(stage: Stage): Promise<boolean> {
  const results = [report(await checkHealthy(stage))]
  for (const incident of incidents) {
    results.push(report(await checkIncident(stage, incident)))
    if (incident !== incidents.at(-1) && !report(await checkRecovery(stage))) return false
  }
  return results.every(Boolean)
}

async function runDrill(stage: Stage, consolePort: number): Promise<boolean> {
  const { bootstrap, nodes } = stage.cluster
  options.say('running a healthy load for half a minute')
  await sleep(SPAN_MS)
  await hidden.set(stage, 'on')
  const addresses = {
    bootstrap: bootstrap.join(','),
    console: `http://127.0.0.1:${consolePort}`,
    metrics: nodes.map(({ httpPort }) => `http://127.0.0.1:${httpPort}/metrics`),
    logs: nodes.map(({ logFile }) => logFile),
  }
  options.say(`Something has just gone wrong. Find the cause; the cluster stops in ${minutes} min, or at Ctrl-C.`)
  for (const [name, value] of Object.entries(addresses)) options.say(`  ${name.padEnd(11)}${[value].flat().join(' ')}`)
  options.say('The same command with --reveal prints the solution.')
  if (json) process.stdout.write(`${JSON.stringify(addresses)}\n`)
  await sleep(minutes * 60_000)
  return true
}

async function main(): Promise<boolean> {
  if (reveal) {
    const { name, subject } = hidden
    process.stdout.write(`${json ? JSON.stringify({ name, subject }) : `${name}: ${subject}`}\n`)
    return true
  }
  const [consolePort] = drill ? await freePorts(1) : []
  const stage = await Stage.prepare(consolePort)
  cleanAtSignal(() => stage.stop())
  try {
    options.say('starting three nodes')
    await stage.start()
    return await (consolePort === undefined ? checkAll(stage) : runDrill(stage, consolePort))
  } finally {
    await stage.stop()
  }
}

await exitWith(main())
