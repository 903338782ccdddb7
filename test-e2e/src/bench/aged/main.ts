// Starts a node on a log directory that is two years old, uses all of its data, and prints start times, bytes read,
// stalls and memory. Takes ten minutes and 4 GB of disk.
import { join } from 'node:path'
import { bundledMain } from '../../../../packages/cli/test/bundle.ts'
import { releasedMain } from '../../harness/cluster/released-program.ts'
import { benchmark } from '../../harness/report/benchmark.ts'
import { sizesAt } from './contents.ts'
import { describeStep, recordRun } from './report.ts'
import { runAged } from './run.ts'

const USAGE = `npm run bench -- aged [--percent 10 --percent 100] [--commit COMMIT] [--skip STEP] [--step-seconds 900]
Writes a log directory with 50,000 segments, 20,000 leader epochs, 2 million producers and aborted transactions, 20 million keys of a compacted topic, and
offsets above 2^32. A node starts on it after a clean stop and after a kill, and its answers are compared with what was written.
  --percent        the share of that size; each one is a column of the tables
  --commit         runs the node of another version, from the history of the repository
  --skip           skips a step; "compaction" takes half of the time
  --step-seconds   a step that takes longer counts as a hang
The directory is in TMPDIR. On some disks the removal of its 200,000 files takes minutes.
The exit code is 1 if a step has failed. With MILLRACE_KEEP set the files of the node remain.`

const options = benchmark(USAGE, { percent: ['10', '100'], commit: null, skip: [], 'step-seconds': '900' })
const { values, say } = options

async function run(): Promise<boolean> {
  const stepTimeoutMs = options.whole('step-seconds', 1) * 1000
  const wrong = values.percent.find((percent) => !(Number(percent) > 0 && Number(percent) <= 400))
  if (wrong !== undefined) throw new Error(`--percent ${wrong}: use a number above 0, up to 400`)
  // Bundle the current checkout like a release, so that its start time is comparable with a release's.
  const main = await (values.commit === undefined
    ? bundledMain(join(import.meta.dirname, '../../../..'))
    : releasedMain(values.commit))
  const add = options[values.commit === undefined ? 'record' : 'details']('aged-node', 'Measure')
  let isOk = true
  for (const percent of values.percent) {
    say(`writing a directory of ${percent} % of the full size`)
    const aged = await runAged({
      sizes: sizesAt(Number(percent) / 100),
      main,
      stepTimeoutMs,
      skipped: values.skip,
      measured: (step) => say(`  ${describeStep(step)}`),
    })
    recordRun(add, `${percent}% of the size`, aged)
    isOk &&= aged.steps.every(({ failure }) => failure === null)
  }
  return isOk
}

await options.finish(await run())
