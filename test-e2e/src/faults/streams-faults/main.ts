// Counts orders in windows and joins them with payments, while workers and brokers are killed. The results must match
// the results of a run without faults. Takes some minutes.
import { createClient } from '@millrace/client'
import { startCluster } from '../../harness/cluster/local-cluster.ts'
import { type Outcome, runApplication, SETTINGS } from './application-run.ts'
import { differences } from './results.ts'
import { writeShopInput } from './shop-input.ts'
import { exitWith, program } from '../../harness/program.ts'

const USAGE = `npm run e2e -- streams-faults [--records 1000000] [--kills 20] [--seed N] [--json]

Two workers read the records twice: undisturbed, and while processes are killed, as determined by the seed. The kills are spread evenly over the records.`
const { values, say, whole } = program(USAGE, {
  records: '1000000',
  kills: '20',
  seed: String(Date.now() % 100_000),
  json: false,
})
/** The maximum number of differences to print. */
const SHOWN = 10

async function main(): Promise<boolean> {
  const [records, kills, seed] = [whole('records', 2), whole('kills', 0), whole('seed', 0)]
  say(`three brokers, two workers, ${records} records, ${kills} kills, seed ${seed}`)
  const cluster = await startCluster(3, SETTINGS)
  const client = createClient({ bootstrap: cluster.bootstrap })
  let good = false
  try {
    const orders = await writeShopInput(client, { records, seed })
    const run = (name: string, kills: number): Promise<Outcome> =>
      runApplication({ name, cluster, client, orders, kills, seed, say })
    const calm = await run('undisturbed', 0)
    say(`undisturbed: ${calm.seconds.toFixed(0)} s, ${calm.results.counts.size} results`)
    const disturbed = await run('disturbed', kills)
    const different = differences(calm.results, disturbed.results)
    const { pairs, counted } = calm.results
    good = different.length === 0 && pairs === orders && counted === orders && disturbed.crashes === 0
    say(
      `with ${kills} kills: ${disturbed.seconds.toFixed(0)} s, ${disturbed.results.counts.size} results, ${different.length} of them differ`,
    )
    for (const difference of different.slice(0, SHOWN)) say(`  ${difference}`)
    if (disturbed.crashes > 0) say(`workers crashed ${disturbed.crashes} times`)
    const report = { good, seed, records, kills, orders, counted, pairs, different: different.length }
    if (values.json) process.stdout.write(`${JSON.stringify(report)}\n`)
  } finally {
    await client.close()
    await cluster.close({ keep: !good })
  }
  return good
}

await exitWith(main())
