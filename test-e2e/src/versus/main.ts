// Apache Kafka and Millrace in turn under the same load, beside a program that does only what no broker can leave out.
// Takes half an hour or more. Needs Linux, Java and KAFKA_LIBS.
import { writeFileSync } from 'node:fs'
import { Contender, type Figures } from './measure.ts'
import { picture } from './picture.ts'
import { type Result, nameOf, tables } from './report.ts'
import { FLUSHES, type Setup, type SystemName, SYSTEMS } from './systems.ts'
import { program } from '../program.ts'

const USAGE = `npm run bench:versus -- [--rounds 5] [--records 500000] [--nodes 1,3] [--flush 'page cache,durable'] [--systems Kafka,Millrace,limit]
                        [--picture file.svg] [--json]

Measures Apache Kafka and Millrace with Kafka's own clients: records of 1 KB, acks=all. Needs Linux, Java, and KAFKA_LIBS=<folder of Apache Kafka's jars>.`

const { values, say } = program(USAGE, {
  rounds: '5',
  records: '500000',
  nodes: '1,3',
  flush: FLUSHES.join(),
  systems: SYSTEMS.join(),
  picture: null,
  json: false,
})
const records = Number(values.records)

function summary({ produced, produceCpu, consumed, consumeCpu, slow, busy }: Figures): string {
  const speed = (what: string, rate = 0, cpu = 0): string =>
    `${what} ${(rate / 1_000).toFixed(0)} k/s, ${cpu.toFixed(2)} CPU s per GB`
  return [
    speed('produce', produced, produceCpu),
    ...(consumed === undefined ? [] : [speed('consume', consumed, consumeCpu)]),
    `latency ${slow.medianMs} and ${busy.medianMs} ms`,
  ].join('; ')
}

async function compare(setup: Setup, systems: readonly SystemName[]): Promise<Result[]> {
  await using started = new AsyncDisposableStack()
  const contenders: Contender[] = []
  for (const system of systems) {
    contenders.push(started.adopt(await Contender.start(system, setup), (one) => one.stop()))
    say(`${nameOf(setup)}: ${system} is ready`)
  }
  for (const contender of contenders) await contender.warmUp(records)
  const rounds = new Map(contenders.map((one) => [one, [] as Figures[]]))
  for (let round = 1; round <= Number(values.rounds); round++)
    for (const [contender, figures] of rounds) {
      const found = await contender.round(records)
      figures.push(found)
      say(`${nameOf(setup)}, round ${round}, ${contender.name}: ${summary(found)}`)
    }
  const results: Result[] = []
  for (const [contender, figures] of rounds) {
    const { name: system, startMs, peakMegabytes } = contender
    const failoversMs: number[] = []
    const kills = setup.nodes < 3 || system === 'limit' ? 0 : Number(values.rounds)
    while (failoversMs.length < kills) failoversMs.push(await contender.failover())
    results.push({ ...setup, system, startMs, peakMegabytes, failoversMs, rounds: figures })
  }
  return results
}

const systems = SYSTEMS.filter((name) => values.systems.split(',').includes(name))
const results: Result[] = []
for (const nodes of values.nodes.split(',').map(Number))
  for (const flush of FLUSHES.filter((one) => values.flush.split(',').includes(one)))
    results.push(...(await compare({ nodes, flush }, systems)))
say(tables(results))
if (values.json) process.stdout.write(`${JSON.stringify(results)}\n`)
if (values.picture !== undefined) writeFileSync(values.picture, picture(results))
