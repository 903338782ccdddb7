// Searches for programs whose results depend on timing or on unrelated failures. Run `node search.ts --seconds 60`, or
// pass `--seed 17` to run a single seed.
import { randomInt } from 'node:crypto'
import { parseArgs } from 'node:util'
import { createTestCluster } from '@millrace/testing'
import { backlogFaults } from './backlogs.ts'
import { caseOf, faultsOf, shrunk, timeCase } from './cases.ts'
import { disorderFaults } from './disorder.ts'
import { faultsOnCluster } from './on-cluster.ts'
import { foreignKeyFaults, incompleteWindows } from './repeats.ts'
import { timerFaults } from './timers.ts'
import { clusterForUpgrades, runUpgrades } from './upgrades/upgrades.ts'

const { values: options } = parseArgs({
  options: { seed: { type: 'string' }, seconds: { type: 'string', default: '60' } },
})
const until = performance.now() + 1000 * Number(options.seconds)
const first = options.seed === undefined ? randomInt(1, 2 ** 31) : Number(options.seed)
/**
 * Only every Nth seed also runs on a real cluster, because that takes ten times as long. That test picks its topology
 * as `seed % SHAPES.length`, so N is prime in order to reach every topology.
 */
const ON_CLUSTER_EVERY = 37

function report(seed: number, what: string, lines: readonly string[]): never {
  process.stdout.write(`seed ${seed}${what}\n${lines.map((line) => `  ${line}\n`).join('')}`)
  process.stdout.write(`Repeat it with: node packages/sdk/streams/test/model/search.ts --seed ${seed}\n`)
  process.exit(1)
}

let seed = first
do {
  const cases = {
    '': caseOf(seed),
    ', with failures': caseOf(seed, { fails: true }),
    ', with calls': caseOf(seed, { hasCalls: true }),
    ', with new versions': timeCase(seed),
  }
  for (const [kind, one] of Object.entries(cases)) {
    if ((await faultsOf(one, seed)).length === 0) continue
    const min = await shrunk(one, seed)
    report(seed, `${kind}: ${min.program.text}`, [
      ...min.arrivals.map(({ at, ...arrival }) => `${new Date(at).toISOString()} ${JSON.stringify(arrival)}`),
      ...min.disturbances.map((disturbance) => JSON.stringify(disturbance)),
      ...(min.deployments ?? []).map(({ at }) => `${new Date(at).toISOString()} a new version`),
      ...(await faultsOf(min, seed)),
    ])
  }
  if (seed === first || seed % ON_CLUSTER_EVERY === 0) {
    const properties = { 'offsets.topic.num.partitions': '1', 'transaction.state.log.num.partitions': '1' }
    const cluster = await createTestCluster({ properties })
    const faults = await faultsOnCluster(cluster, seed)
    await cluster[Symbol.asyncDispose]()
    if (faults.length > 0) report(seed, ', on a cluster:', faults)
    await using other = await clusterForUpgrades()
    const upgrades = await runUpgrades(other, seed)
    if (upgrades.faults.length > 0) report(seed, ', with upgrades:', [...upgrades.story, ...upgrades.faults])
  }
  const disorder = await disorderFaults(seed)
  if (disorder.length > 0) report(seed, ', with records out of order:', disorder)
  const backlog = await backlogFaults(seed)
  if (backlog.length > 0) report(seed, ', with a backlog:', backlog)
  const incomplete = await incompleteWindows(seed)
  if (incomplete.length > 0) report(seed, ', atLeastOnce:', incomplete)
  const interrupted = [...(await foreignKeyFaults(seed)), ...(await timerFaults(seed))]
  if (interrupted.length > 0) report(seed, ', with interrupted jobs:', interrupted)
  seed++
} while (options.seed === undefined && performance.now() < until)
process.stdout.write(`${seed - first} programs have the same results whenever they run\n`)
