// Keeps one of three real nodes faulty, and measures the end-to-end latency of kcat's records during the fault. Takes
// four minutes. Needs root on Linux, and kcat.
import { whyNoNamespaces } from '@millrace/chaos'
import { hasKcat } from '../../harness/cluster/clients/writers.ts'
import { exitWith, program } from '../../harness/program.ts'
import { SickCluster, type NodeFault, SICKNESSES } from './sick-cluster.ts'

const USAGE = `npm run e2e -- hung-node [--only TEXT] [--seconds 30] [--json]

One node stays broken while kcat writes to all partitions and reads them in a group. Prints the longest time from a producer to the consumer.

  --only TEXT   only the faults with this text in their names
  --seconds N   how long a fault lasts before new clients start`

const GOAL_MS = 15_000
const TIMEOUT_MS = 90_000

const options = program(USAGE, { only: '', seconds: '30', json: false })
const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`

async function main(): Promise<boolean> {
  const missing = whyNoNamespaces() ?? (hasKcat() ? null : 'kcat is not installed')
  if (missing !== null) throw new Error(`no node can be made sick here: ${missing}`)
  const chosen = (Object.keys(SICKNESSES) as NodeFault[]).filter((name) => name.includes(options.values.only))
  if (chosen.length === 0) throw new Error(`--only ${options.values.only}: no fault has this text in its name`)
  await using cluster = await SickCluster.prepare(TIMEOUT_MS)
  await cluster.start()
  let isGood = true
  for (const sickness of chosen) {
    options.say(`${sickness}:`)
    const seen = await cluster.suffer(sickness, options.whole('seconds', 1) * 1000)
    options.say(
      `  running clients waited ${seconds(seen.oldClientsMs)} at most, new ones ${seconds(seen.newClientsMs)}`,
    )
    options.say(`  /readyz of node ${seen.node}: ${seen.says.join(', ') || 'nothing'}`)
    options.say(`  in sync ${seconds(seen.recoveryMs)} after the repair; every record was read`)
    if (options.values.json) process.stdout.write(`${JSON.stringify({ sickness, ...seen })}\n`)
    isGood &&= Math.max(seen.oldClientsMs, seen.newClientsMs) <= GOAL_MS
  }
  return isGood
}

await exitWith(main())
