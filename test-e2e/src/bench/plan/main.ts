// Measures `millrace apply`, `export` and `plan` for a file with 5,000 topics and 20,000 ACLs.
// Takes a minute.
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { bundledMain } from '../../../../packages/cli/test/bundle.ts'
import { ProcessCluster } from '../../harness/cluster/process-cluster.ts'
import { cleanAtSignal, program } from '../../harness/program.ts'

const USAGE = `npm run e2e -- plan [--topics 5000] [--runs 3] [--json]

Each topic has two settings and four ACLs, each on its own line. Times include the start of the command.`

const run = program(USAGE, { topics: '5000', runs: '3', json: false })
const names = Array.from({ length: run.whole('topics', 1) }, (_, at) => `team-${at % 50}.events-${at}`)
const text = [
  'owns: [team-]',
  'topics:',
  ...names.map(
    (name) =>
      `  ${name}:\n    partitions: 1\n    replicationFactor: 1\n    configs: { retention.ms: 3d, compression.type: lz4 }`,
  ),
  'acls:',
  ...names.flatMap((name, at) =>
    [0, 1, 2, 3].map((user) => `  - { user: app-${(at + user) % 500}, topic: ${name}, allow: [read] }`),
  ),
].join('\n')

const main = await bundledMain(join(import.meta.dirname, '../../../..'))
const cluster = await ProcessCluster.start(1, [
  'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users=User:ANONYMOUS',
])
cleanAtSignal(() => cluster.stop())
const results: { readonly what: string; readonly seconds: number }[] = []

async function measure(what: string, args: readonly string[], expectedCode = 0): Promise<void> {
  const began = performance.now()
  const { code, stderr } = await promisify(execFile)(
    process.execPath,
    [main, ...args, '-b', cluster.bootstrap.join()],
    { maxBuffer: 2 ** 28 },
  ).then(
    (output) => ({ ...output, code: 0 }),
    (error: { code: number; stderr: string }) => error,
  )
  if (code !== expectedCode) throw new Error(`${what}: exit code ${code}\n${stderr}`)
  const seconds = Math.round((performance.now() - began) / 10) / 100
  results.push({ what, seconds })
  run.say(`${what}: ${seconds} s`)
}

try {
  const file = join(cluster.directory, 'cluster.yaml')
  writeFileSync(file, text)
  run.say(`${names.length} topics and ${4 * names.length} ACLs in ${text.length} bytes`)
  await measure('plan, empty cluster', ['plan', file], 3)
  await measure('apply', ['apply', file, '--yes'])
  await measure('export', ['export'])
  for (let at = 0; at < run.whole('runs', 1); at++) await measure('plan, no differences', ['plan', file])
  if (run.values.json) process.stdout.write(`${JSON.stringify(results)}\n`)
} finally {
  await cluster.stop()
}
