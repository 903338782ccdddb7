// Stages six incidents on three nodes, and checks that `millrace doctor` names the cause of each. With `--drill`,
// stages one undisclosed incident for you to diagnose. Takes five minutes. Needs a free core, or `doctor` will also
// report that the nodes are waiting for a CPU.
import { setTimeout as sleep } from 'node:timers/promises'
import { Draw } from '@millrace/base'
import type { Mix } from '@millrace/chaos'
import { SeededRandom } from '@millrace/runtime'
import { jsonLines, run } from '../../../../packages/cli/test/command.ts'
import { freePorts } from '../../../../packages/node/testing/src/ports.ts'
import { faultProgram } from '../../harness/trial/fault-program.ts'
import { custom } from '../../harness/trial/schedules.ts'
import { type Row, Stage } from '../../harness/trial/stage.ts'
import { APPLICATIONS, openSite, type Site } from './applications.ts'
import { listIncidents } from './incidents.ts'

const USAGE = `npm run e2e -- incidents [--seed 1] [--only NAME]...
npm run e2e -- incidents --drill [--seed 1] [--minutes 10] [--reveal]

Under a healthy load, doctor must report nothing. For each incident it must name the cause within a minute, and no other.
The seed selects the broker and the application, and the incident of a drill.

  --only NAME    slow-disk, slow-follower, event-loop, quota, rejected-writes or downstream-outage
  --drill        stages one incident without saying which, and prints the addresses of the cluster
  --minutes N    for how long the drill's cluster runs
  --reveal       prints the solution of the drill with this seed, and starts nothing`

const DEADLINE_MS = 60_000
const HEALTHY_MS = 45_000
/** The period that the brokers' diagnostics cover. */
const SPAN_MS = 30_000
const POLL_MS = 8_000

const cli = faultProgram(USAGE, { seed: '1', only: [], drill: false, minutes: '10', reveal: false })
const draw = new Draw(new SeededRandom(`incidents ${cli.seed}`))
const all = listIncidents(draw.between(1, 3), draw.pick(APPLICATIONS))
const names = all.map(({ name }) => name)
const incidents = all.filter(({ name }) => cli.some('only', names).includes(name))
const hidden = draw.pick(incidents)

/** Runs `doctor` until `isDone` or the time is up, and returns its findings. Ignores this machine's free space. */
async function watch({ cluster }: Site, ms: number, isDone: (findings: string[]) => boolean): Promise<string[]> {
  for (const endMs = performance.now() + ms; ;) {
    await sleep(POLL_MS)
    const results = jsonLines(await run(['doctor', '--json', '-b', cluster.bootstrap.join(',')]))
    if (results.length === 0) throw new Error('doctor has not reached the cluster')
    const findings = results
      .filter(({ severity, check }) => severity !== 'ok' && check !== 'disks')
      .map(({ message, fix }) => [message, fix].join(' '))
    if (isDone(findings) || performance.now() + POLL_MS > endMs) return findings
  }
}

async function* stageIncidents(stage: Stage, site: Site, rows: Row[]): AsyncGenerator<Mix> {
  stage.report({ 'false-alarm': await watch(site, HEALTHY_MS, ({ length }) => length > 0) })
  for (const incident of incidents) {
    const { name, subject, expected } = incident
    yield custom(`${name} for ${subject}`, async () => {
      const sinceMs = performance.now()
      await incident.set(site, 'on')
      const findings = await watch(site, DEADLINE_MS, ({ length }) => length > 0).finally(() =>
        incident.set(site, 'off'),
      )
      rows.push({
        incident: name,
        seconds: Math.round((performance.now() - sinceMs) / 1000),
        findings: findings.join(' '),
      })
      stage.expect(findings.length > 0, 'unnoticed', name)
      stage.report({ misdiagnosed: findings.filter((text) => !expected.test(text)).map((text) => `${name}: ${text}`) })
      return findings.length > 0
    })
    if (incident === incidents.at(-1)) return
    await sleep(SPAN_MS - POLL_MS)
    const left = await watch(site, DEADLINE_MS, ({ length }) => length === 0)
    stage.report({ 'still-reported': left })
    if (left.length > 0) return
  }
}

async function runDrill(minutes: number): Promise<void> {
  await using stage = new Stage()
  const [consolePort] = await freePorts(1)
  cli.say('starting three nodes, and running a healthy load for half a minute')
  const site = await openSite(stage, consolePort)
  const { bootstrap, nodes } = site.cluster
  await sleep(SPAN_MS)
  await hidden.set(site, 'on')
  const addresses = {
    bootstrap: bootstrap.join(','),
    console: `http://127.0.0.1:${consolePort}`,
    metrics: nodes.map(({ httpPort }) => `http://127.0.0.1:${httpPort}/metrics`),
    logs: nodes.map(({ logFile }) => logFile),
  }
  cli.say(`Something has just gone wrong. Find the cause; the cluster stops in ${minutes} min, or at Ctrl-C.`)
  for (const [name, value] of Object.entries(addresses)) cli.say(`  ${name.padEnd(11)}${[value].flat().join(' ')}`)
  cli.say('The same command with --reveal prints the solution.')
  if (cli.isJson) process.stdout.write(`${JSON.stringify(addresses)}\n`)
  await sleep(minutes * 60_000)
}

const { name, subject } = hidden
if (cli.values.reveal)
  process.stdout.write(`${cli.isJson ? JSON.stringify({ name, subject }) : `${name}: ${subject}`}\n`)
else if (cli.values.drill) await runDrill(cli.whole('minutes', 1))
else
  await cli.finish(async (stage) => {
    const [site, rows] = [await openSite(stage, undefined), [] as Row[]]
    return {
      progress: () => site.acknowledged,
      schedule: stageIncidents(stage, site, rows),
      check: async () => (stage.table('incidents', rows), { acknowledged: site.acknowledged }),
    }
  })
