// Sends the same random requests to Apache Kafka and to Millrace, and compares the responses.
// Takes some minutes. Needs Linux, Java and KAFKA_LIBS.
import { writeFileSync } from 'node:fs'
import { Comparer, signatureOf } from './difference.ts'
import { recordingText } from './recording.ts'
import { type Found, type KindResult, type Report, reportJson, reportText } from './report.ts'
import { drawSequence, type Kind, KINDS } from './sequence.ts'
import { readySystem, startSystem, type System } from './systems.ts'
import { inParallel, range } from '../../harness/batches.ts'
import { program } from '../../harness/program.ts'
import { progress } from '../../harness/report/benchmark.ts'

const USAGE = `npm run e2e -- compare [--sequences 1000] [--seed 1] [--kind ${KINDS.join('|')}] [--json]

Sends random sequences of requests for groups, offsets and transactions to Apache Kafka and to Millrace, and compares the responses. For each difference it
prints the seed and the shortest sequence of requests that shows it. Needs Linux, Java, and KAFKA_LIBS=<directory of Apache Kafka's jars>.

  --sequences N     how many sequences (default 100), in turn of each kind
  --seed N          the seed of the first one (default 1); the next ones follow
  --kind KIND       only sequences of this kind
  --length N        requests in a sequence (default 30)
  --parallel N      sequences at the same time (default 8; 1 with several brokers)
  --brokers N       brokers in each cluster (default 1); with several, the coordinators move between requests
  --kafka-port N    uses the Apache Kafka that runs at this port of 127.0.0.1, with the settings in test-e2e/src/compat/compare/settings.ts
  --record FILE     asks only Apache Kafka, and writes its responses for the quick test in test-e2e/test/compat/compare.test.ts
  --json            prints the report as JSON`

const { values, whole, some } = program(USAGE, {
  sequences: '100',
  seed: '1',
  kind: null,
  length: '30',
  parallel: null,
  brokers: '1',
  'kafka-port': null,
  record: null,
  json: false,
})

const drawing = { length: whole('length', 1), failsOver: whole('brokers', 1) > 1 }

function startKafka(): Promise<System> {
  return values['kafka-port'] === undefined
    ? startSystem('kafka', whole('brokers', 1))
    : readySystem([whole('kafka-port', 1)])
}

/** Plays the sequences of all seeds, some at the same time. */
async function forEachSeed(play: (kind: Kind, seed: number) => Promise<void>): Promise<void> {
  const [sequences, first, kinds] = [whole('sequences', 1), whole('seed', 1), some('kind', KINDS)]
  // Run failover sequences one at a time, because moving a coordinator would affect the other sequences too.
  const parallel = drawing.failsOver ? 1 : values.parallel === undefined ? 8 : whole('parallel', 1)
  let done = 0
  await inParallel(range(sequences, first), parallel, async (seed) => {
    await play(kinds[seed % kinds.length] as Kind, seed)
    if (++done % 50 === 0) progress(`${done} of ${sequences} sequences`)
  })
}

async function compareAll(comparer: Comparer): Promise<Report> {
  const found = new Map<string, Found>()
  const kinds: Partial<Record<Kind, KindResult>> = {}
  const allowed: Record<string, number> = {}
  await forEachSeed(async (kind, seed) => {
    const { difference, compared, allowed: meant } = await comparer.compare(drawSequence(kind, seed, drawing))
    const ofKind = (kinds[kind] ??= { sequences: 0, equal: 0, compared: 0 })
    ofKind.sequences++
    ofKind.compared += compared
    if (difference === null) ofKind.equal++
    for (const { sentence } of meant) allowed[sentence] = (allowed[sentence] ?? 0) + 1
    if (difference !== null) await explain(comparer, found, { kind, seeds: [seed], difference })
  })
  return { seconds: performance.now() / 1000, kinds, differences: [...found.values()], allowed }
}

/** Records a difference. The first time that it occurs, also shrinks the request sequence that reproduces it. */
async function explain(comparer: Comparer, found: Map<string, Found>, entry: Found): Promise<void> {
  const signature = signatureOf(entry.difference)
  const known = found.get(signature)
  if (known !== undefined) return void known.seeds.push(...entry.seeds)
  progress(`seed ${entry.seeds[0]} differs: ${signature}`)
  found.set(signature, entry)
  entry.difference = await comparer.shorten(entry.difference)
}

async function record(file: string): Promise<boolean> {
  const kafka = await startKafka()
  try {
    const comparer = new Comparer(kafka, kafka)
    const recordings = new Map<number, string>()
    await forEachSeed(async (kind, seed) => {
      const steps = drawSequence(kind, seed, drawing)
      const answers = await comparer.certainAnswers(steps)
      if (answers === null) progress(`seed ${seed} is skipped: Kafka's responses vary`)
      else recordings.set(seed, recordingText([{ steps, answers }]))
    })
    const sorted = [...recordings].toSorted(([a], [b]) => a - b).map(([, text]) => text)
    writeFileSync(file, sorted.join('\n'))
  } finally {
    await kafka.stop()
  }
  return true
}

async function compare(): Promise<boolean> {
  await using systems = new AsyncDisposableStack()
  const own = async (starting: Promise<System>): Promise<System> =>
    systems.adopt(await starting, (system) => system.stop())
  const [kafka, millrace] = await Promise.all([own(startKafka()), own(startSystem('millrace', whole('brokers', 1)))])
  progress('both systems are ready')
  const report = await compareAll(new Comparer(kafka, millrace))
  process.stdout.write(`${values.json ? reportJson(report) : reportText(report)}\n`)
  return report.differences.length === 0
}

process.exitCode = (await (values.record === undefined ? compare() : record(values.record))) ? 0 : 1
