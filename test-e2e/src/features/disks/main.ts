// Adds a disk to a broker and retires the old disk under load, using both our CLI and Kafka's tool. The broker is
// killed while replicas move between the disks. Takes about two minutes, and needs Kafka's jars.
import assert from 'node:assert/strict'
import { hasKafka } from '../../harness/cluster/clients/kafka-tools.ts'
import { readBack } from '../../harness/cluster/clients/read-back.ts'
import { compare, KafkaJsWriter, progress } from '../../harness/cluster/clients/writers.ts'
import { cleanAtSignal, exitWith, program } from '../../harness/program.ts'
import { RecordLoad } from '../manual/record-load.ts'
import { Site } from '../manual/site.ts'
import { drainWithKafka, drainWithMillrace, replaceDisk } from './replacement.ts'

/** A topic with a single replica, which is on the disks being replaced. */
const SINGLE = 'single'

const cli = program(
  `npm run e2e -- disks [options]

  --megabytes N     the initial size of the partition with one replica (20)
  --without-kafka   use only our CLI`,
  { megabytes: '20', 'without-kafka': false },
)

async function run(site: Site): Promise<boolean> {
  await using _ = { [Symbol.asyncDispose]: () => site.close() }
  const load = new RecordLoad(site)
  site.load = load
  await load.start()
  await site.view.createTopic(SINGLE, [[1]], { 'segment.bytes': '1048576' })
  const producer = site.client.producer()
  const seeded = Array.from({ length: cli.whole('megabytes', 1) * 10 }, (_, at) => `seed ${at} `.padEnd(100_000, 'x'))
  for (const value of seeded) await producer.send({ topic: SINGLE, value })
  const writer = await new KafkaJsWriter(site.cluster.bootstrap, SINGLE).leisurely().start()
  const drains = { millrace: drainWithMillrace, ...(!cli.values['without-kafka'] && { kafka: drainWithKafka }) }
  let from = site.node(1).data
  for (const [tool, drain] of Object.entries(drains)) {
    const to = `${site.node(1).data}-${tool}`
    cli.say(`${tool}: replacing ${from} with ${to}`)
    await replaceDisk(site, { from, to }, drain)
    from = to
    await progress(writer, 50, 120_000)
    const acknowledged = [...writer.acknowledged]
    const { values } = await readBack(site.cluster.bootstrap, SINGLE, 0)
    const lost =
      compare(acknowledged, values, writer.prefix).lost.length +
      seeded.filter((value, at) => values[at] !== value).length
    const lostReplicated = (await load.lost()).length
    cli.say(
      `${tool}: ${lost} of ${acknowledged.length + seeded.length} acknowledged records lost with one replica, ${lostReplicated} with three`,
    )
    if (lost + lostReplicated > 0) return false
  }
  await Promise.all([writer.stop(), load.close()])
  return true
}

assert(hasKafka || cli.values['without-kafka'], 'Run "npm run setup -- kafka", or pass --without-kafka.')
const site = await Site.open({ cut: false })
cleanAtSignal(() => site.close())
await exitWith(run(site))
