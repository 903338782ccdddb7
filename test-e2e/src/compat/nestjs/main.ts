// Runs an application on NestJS 11 and 12, with the @millrace/kafkajs tarball installed in place of kafkajs, against
// both Millrace and Apache Kafka. Takes two minutes, and needs npm's registry and Apache Kafka.
import { execFile } from 'node:child_process'
import { isDeepStrictEqual } from 'node:util'
import { createClient } from '@millrace/client'
import { exitWith, program } from '../../harness/program.ts'
import { markdownTable } from '../../harness/report/markdown-table.ts'
import { startSystem } from '../compare/systems.ts'
import { facadeSpecifier, installProject, NESTJS_VERSIONS } from './projects.ts'

const USAGE = `npm run e2e -- nestjs [--versions 11,12] [--against millrace,kafka] [--tarballs DIRECTORY] [--original] [--json]

  --tarballs   Uses the result of npm run pack:packages instead of packing again.
  --original   Installs kafkajs itself, to check the expectations.`
const { values, say, some } = program(USAGE, {
  versions: '11,12',
  against: 'millrace,kafka',
  tarballs: null,
  original: false,
  json: false,
})

interface Setup {
  readonly version: string
  readonly hasLoaderHook: boolean
  /** The name of the only tracer that is expected to produce spans. */
  readonly tracer: string
}

const TOPICS = ['created', 'total', 'total.reply', 'pay', 'pay.reply', 'audit']
const TIMEOUT_MS = 120_000
const INSTRUMENTATION = '@opentelemetry/instrumentation-kafkajs'
/**
 * The tested setups. NestJS 12 loads kafkajs with `import()`, which OpenTelemetry can instrument only through its
 * loader hook.
 */
const SETUPS: readonly Setup[] = [
  { version: '11', hasLoaderHook: false, tracer: INSTRUMENTATION },
  { version: '12', hasLoaderHook: true, tracer: INSTRUMENTATION },
  { version: '12', hasLoaderHook: false, tracer: '@millrace/client' },
]
const EXPECTED: Readonly<Record<string, unknown>> = {
  events: [{ order: { id: 1 }, key: 'ann', tenant: 'north' }],
  'request and reply': [{ total: 6 }, 'no prices'],
  'replies to two clients': [{ total: 10 }, { total: 11 }],
  KafkaRetriableException: { reply: { paid: 7 }, payments: [7, 7, 7] },
  'manual commits': [1, 2, 3, 2, 3],
  traces: { spans: 2, isChild: true, isActiveInHandler: true },
  'ends by itself': true,
}

/** Runs the application, and returns the checks that failed. */
async function runApplication(setup: Setup, directory: string, bootstrap: readonly string[]): Promise<string[]> {
  const prefix = `nestjs-${SETUPS.indexOf(setup)}`
  await using client = createClient({ bootstrap })
  for (const topic of TOPICS) await client.admin.createTopic({ name: `${prefix}.${topic}`, partitions: 2 })
  const args = ['--import', './tracing.mjs', 'main.mjs', prefix, ...bootstrap]
  const options = {
    cwd: directory,
    timeout: TIMEOUT_MS,
    env: { ...process.env, LOADER_HOOK: String(setup.hasLoaderHook) },
  }
  const observations = new Map<string, unknown>()
  const output = await new Promise<string>((resolve) => {
    execFile(process.execPath, args, options, (error, stdout, stderr) => {
      observations.set('ends by itself', error === null)
      resolve(stdout + stderr)
    })
  })
  for (const line of output.match(/^\{"check".*/gm) ?? []) {
    const { check, observed } = JSON.parse(line) as { check: string; observed: unknown }
    observations.set(check, observed)
  }
  const expected: typeof EXPECTED = { ...EXPECTED, tracer: [setup.tracer] }
  const failed = Object.keys(expected).filter((check) => !isDeepStrictEqual(observations.get(check), expected[check]))
  if (failed.length > 0) say(output)
  for (const check of failed)
    say(`${check}: expected ${JSON.stringify(expected[check])}, but got ${JSON.stringify(observations.get(check))}`)
  return failed
}

async function main(): Promise<boolean> {
  const versions = some('versions', Object.keys(NESTJS_VERSIONS))
  const systems = some('against', ['millrace', 'kafka'])
  const kafkajs = values.original ? 'kafkajs@2.2.4' : facadeSpecifier(values.tarballs)
  const directories = new Map<string, string>()
  for (const version of versions) directories.set(version, await installProject(version, kafkajs))
  const setups = SETUPS.filter(
    ({ version, tracer }) => directories.has(version) && (!values.original || tracer === INSTRUMENTATION),
  )
  const runs: { readonly title: string; readonly failed: readonly string[] }[] = []
  for (const name of systems) {
    const system = await startSystem(name, 1)
    const bootstrap = system.ports.map((port) => `127.0.0.1:${port}`)
    try {
      for (const setup of setups) {
        const title = `NestJS ${NESTJS_VERSIONS[setup.version]}${setup.hasLoaderHook ? ' with the loader hook' : ''} on ${name}`
        say(`Running ${title}`)
        runs.push({ title, failed: await runApplication(setup, directories.get(setup.version) as string, bootstrap) })
      }
    } finally {
      await system.stop()
    }
  }
  const rows = [...Object.keys(EXPECTED), 'tracer'].map((check) => [
    check,
    ...runs.map(({ failed }) => (failed.includes(check) ? 'FAILED' : 'ok')),
  ])
  say(markdownTable(['', ...runs.map(({ title }) => title)], rows))
  const good = runs.every(({ failed }) => failed.length === 0)
  if (values.json) process.stdout.write(`${JSON.stringify({ good, runs })}\n`)
  return good
}

await exitWith(main())
