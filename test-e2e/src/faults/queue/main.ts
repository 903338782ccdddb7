// Kills queue workers and brokers while jobs are processed. Checks that every job is done, and that none is redelivered
// after its acknowledgement was confirmed.
// Takes six minutes.
import { setTimeout as sleep } from 'node:timers/promises'
import { describeFault, planFaults } from '../../harness/cluster/fault-plan.ts'
import { startCluster } from '../../harness/cluster/local-cluster.ts'
import { cleanAtSignal, exitWith, program } from '../../harness/program.ts'
import { BROKERS, LOCK_MS, type Outcome, QueueRun, SETTINGS } from './queue-run.ts'

const USAGE = `npm run e2e -- queue [--jobs 100000] [--workers 50] [--processes 5] [--partitions 3] [--seconds 300] [--seed N] [--json]

The jobs are written at a constant rate. Each worker has a client of its own, and does one job at a time; the workers are spread over the processes.
Meanwhile these processes and the three brokers are killed or paused, as the seed says.`
const options = program(USAGE, {
  jobs: '100000',
  workers: '50',
  processes: '5',
  partitions: '3',
  seconds: '300',
  seed: String(Date.now() % 100_000),
  json: false,
})
const { values, say } = options

/** The maximum number of faults of each kind to print. */
const SHOWN = 10

function lines(outcome: Outcome): string[] {
  const faults = { 'never done': outcome.neverDone, 'done after its acknowledgement': outcome.doneAgain }
  const figures = {
    written: outcome.written,
    done: outcome.done,
    'acknowledgement confirmed': outcome.confirmed,
    'repeated before that': outcome.repeated,
    'workers that did jobs': outcome.activeWorkers,
    'processes crashed': outcome.crashes,
  }
  return [
    ...Object.entries(figures).map(([name, value]) => `${name.padEnd(31)} ${value}`),
    ...Object.entries(faults).flatMap(([name, found]) => [
      `${name.padEnd(31)} ${found.length}`,
      ...found.slice(0, SHOWN).map((problem) => `  ${problem}`),
    ]),
    ...outcome.trouble.slice(0, SHOWN).map((problem) => `WRONG: ${problem}`),
  ]
}

function isGood({ neverDone, doneAgain, trouble, crashes }: Outcome): boolean {
  return neverDone.length + doneAgain.length + trouble.length + crashes === 0
}

async function main(): Promise<boolean> {
  const workers = options.whole('workers', 1)
  const sizes = {
    jobs: options.whole('jobs', 1),
    workers,
    processes: Math.min(workers, options.whole('processes', 1)),
    partitions: options.whole('partitions', 1),
    durationMs: options.whole('seconds', 1) * 1_000,
  }
  const { jobs, processes, partitions, durationMs } = sizes
  const seed = options.whole('seed', 0)
  const faults = planFaults({ seed, durationMs, workers: processes, brokers: BROKERS, sessionMs: LOCK_MS })
  say(`${jobs} jobs in ${partitions} partitions, ${workers} workers in ${processes} processes, seed ${seed}`)
  const cluster = await startCluster(BROKERS, SETTINGS)
  const run = new QueueRun(cluster, sizes)
  cleanAtSignal(() => run.stop().then(() => cluster.close()))
  const progress = (text: string): void => say(`${new Date().toISOString().slice(11, 19)} ${run.progress()}; ${text}`)
  let good = false
  try {
    await run.begin()
    for (const fault of faults) {
      await sleep(fault.afterMs)
      progress(describeFault(fault).replace('worker', 'process'))
      await run.fail(fault)
    }
    progress('no more faults')
    const outcome = await run.finish(() => progress('the workers do the remaining jobs'))
    good = isGood(outcome)
    say(lines(outcome).join('\n'))
    if (values.json) process.stdout.write(`${JSON.stringify({ good, seed, ...sizes, faults, ...outcome })}\n`)
  } finally {
    await run.stop()
    if (!good) say(`the files and logs of the nodes and workers are in ${cluster.directory}`)
    await (good ? cluster.close() : Promise.all(cluster.nodes.map((node) => node.kill())))
  }
  return good
}

await exitWith(main())
