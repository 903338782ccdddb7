// `npm run sim:ci` runs the simulator's fixed seeds. All runs share two processes, because each new process has to
// compile the simulator again.
import { pathToFileURL } from 'node:url'
import { bundled } from '../../packages/cli/test/bundle.ts'
import { WorkerPool } from '../../packages/verify/sim/src/run/seeds/jobs.ts'
import { type ManyOptions, runMany } from '../../packages/verify/sim/src/run/seeds/seed-range.ts'
import { ROOT } from '../workspace.ts'
import { parseOptions } from './options.ts'

const USAGE = `npm run sim:ci    the fixed seeds of the simulator

  --sample   only the first tenth of the seeds of each scenario`

const { values } = parseOptions(USAGE, { sample: { type: 'boolean', default: false } })

const RUNS: readonly (Omit<ManyOptions, 'seconds'> & { readonly first: number })[] = [
  { first: 1, count: 30, repeat: 10 },
  { scenario: 'mixed', first: 1000, count: 175, probes: true },
  { scenario: 'consumers', first: 1, count: 40 },
  { scenario: 'queues', first: 1, count: 24 },
  { scenario: 'tiered', first: 1, count: 20 },
  { scenario: 'restores', first: 1, count: 12 },
  { scenario: 'recovery', first: 1, count: 30 },
  { scenario: 'undeletes', first: 1, count: 10 },
  { scenario: 'disks', first: 1, count: 17 },
  { scenario: 'busy-disks', first: 1, count: 10 },
  { scenario: 'sick', first: 1, count: 21 },
  { scenario: 'comparison', first: 1, count: 32 },
  { scenario: 'maintenance', first: 1, count: 24 },
  { scenario: 'clocks', first: 1, count: 12 },
  { scenario: 'operators', first: 1, count: 12 },
  { scenario: 'streams', first: 1, count: 21 },
  { scenario: 'kafkajs', first: 1, count: 10 },
  { scenario: 'services', first: 1, count: 10 },
  { scenario: 'schedules', first: 1, count: 10 },
]

// Bundle the simulator to make cross-module calls cheaper. The first run verifies the bundle against golden.json, which
// was generated from the unbundled sources.
const worker = await bundled(ROOT, 'packages/verify/sim/src/run/seeds/worker.ts')
using pool = new WorkerPool(2, pathToFileURL(worker))
const results: string[] = []
for (const whole of RUNS) {
  // `--sample` runs too few seeds to reach every rare code path, so disable the check that requires this (`probes`).
  const run = values.sample ? { ...whole, count: Math.ceil(whole.count / 10), probes: false } : whole
  const name = `seeds ${run.first} to ${run.first + run.count - 1} of ${run.scenario ?? 'random plans'}`
  process.stdout.write(`\nRunning ${name}\n`)
  const passed = await runMany({ ...run, seconds: null }, pool)
  results.push(`${passed ? 'passed' : 'FAILED'}  ${name}\n`)
  if (!passed) process.exitCode = 1
}
process.stdout.write(`\n${results.join('')}`)
