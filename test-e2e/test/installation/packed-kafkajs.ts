// The part of `installation.test.ts` that tests `@millrace/kafkajs`. Only that package's tarball is installed, under
// the name `kafkajs`.
import { execFile } from 'node:child_process'
import { cpSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { outerEnvironment, programOf } from '../../../packages/node/testing/test/run-program.ts'
import { typeErrors } from '../../../packages/sdk/kafkajs/test/types/compatibility.ts'
import { npmInstall } from '../../src/harness/npm-install.ts'

const OPEN_TELEMETRY = [
  'api@1.10.0',
  'core@3.1.2',
  'context-async-hooks@3.1.2',
  'sdk-trace@3.1.2',
  'instrumentation-kafkajs@0.33.0',
].map((name) => `@opentelemetry/${name}`)

const FILES: Readonly<Record<string, string>> = {
  'package.json': '{}',
  'main.cjs': "require('./user.cjs')(require('kafkajs')).then(console.log)",
  'main.mjs': `import { Kafka, CompressionTypes, logLevel } from 'kafkajs'
import roundTrip from './user.cjs'
console.log(await roundTrip({ Kafka, CompressionTypes, logLevel }))`,
  'user.test.cjs':
    "test('round trip', async () => expect(await require('./user.cjs')(require('kafkajs'))).toBe('hello'))",
  'tracing.cjs': `const { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } = require('@opentelemetry/sdk-trace')
const { context, propagation, trace } = require('@opentelemetry/api')
const exporter = new InMemorySpanExporter()
trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }))
context.setGlobalContextManager(new (require('@opentelemetry/context-async-hooks').AsyncLocalStorageContextManager)())
propagation.setGlobalPropagator(new (require('@opentelemetry/core').W3CTraceContextPropagator)())
new (require('@opentelemetry/instrumentation-kafkajs').KafkaJsInstrumentation)()
process.on('exit', () => {
  const spans = exporter.getFinishedSpans()
  const isChild = spans[1].parentSpanContext.spanId === spans[0].spanContext().spanId
  console.log(...spans.map((span) => span.instrumentationScope.name), isChild ? 'child' : 'unrelated')
})`,
  'deep.cjs': `const { equal } = require('node:assert')
const file = require.resolve('kafkajs/src/index.js')
const Subclass = class extends require(file) {}
require.cache[file].exports = Subclass
const api = require('kafkajs')
equal(api.Kafka, Subclass)
equal(require('kafkajs/src/errors').KafkaJSError, api.KafkaJSError)
equal(require('kafkajs/src/consumer/assignerProtocol').MemberMetadata, api.AssignerProtocol.MemberMetadata)
equal(new api.Kafka({ brokers: [process.env.BROKER] }).producer().native().constructor, require('kafkajs/client.js').Client)
console.log(require('kafkajs/src/protocol/error').createErrorFromCode(6).type)`,
}

export function testPackedKafkajs(directory: string, pack: () => Promise<string>, timeoutMs: number): void {
  const project = join(directory, 'project')
  let cluster: TestCluster
  let runs = 0

  /** Runs a program and returns its output. The program must exit on its own. */
  async function run(command: string, ...args: readonly string[]): Promise<string> {
    const env = { ...outerEnvironment(), BROKER: cluster.bootstrap[0], TOPIC: `topic-${runs++}` }
    return (await promisify(execFile)(command, args, { cwd: project, env })).stdout
  }

  beforeAll(async () => {
    const tarballs = await pack()
    const tarball = join(tarballs, readdirSync(tarballs).find((name) => name.includes('kafkajs')) as string)
    cluster = await createTestCluster({ secured: false, properties: { 'auto.create.topics.enable': 'true' } })
    mkdirSync(project, { recursive: true })
    for (const [name, text] of Object.entries(FILES)) writeFileSync(join(project, name), text)
    cpSync(join(import.meta.dirname, '../programs', 'kafkajs-user.cjs'), join(project, 'user.cjs'))
    const packages = [`kafkajs@file:${tarball}`, 'esbuild', 'typescript@4.5.5', '@types/node@18.11.18']
    await npmInstall(['--ignore-scripts', ...packages, ...OPEN_TELEMETRY], { cwd: project, env: outerEnvironment() })
    await run('npx', 'esbuild', 'main.cjs', '--bundle', '--minify', '--platform=node', '--outfile=../bundle.cjs')
  }, timeoutMs)

  afterAll(() => cluster.close())

  it.each([
    { program: 'main.cjs', tracer: '@opentelemetry/instrumentation-kafkajs' },
    { program: 'main.mjs', tracer: '@millrace/client' },
    { program: '../bundle.cjs', tracer: '@millrace/client' },
  ])('runs $program, whose only spans come from $tracer', async ({ program, tracer }) => {
    expect(await run(process.execPath, '--require', './tracing.cjs', program)).toBe(
      `hello\n${tracer} ${tracer} child\n`,
    )
  })

  it("has declarations that are compatible with kafkajs's", async () => {
    expect(await typeErrors(join(project, 'node_modules/kafkajs/types/index.d.ts'))).toBe('')
  })

  it('has declarations that an old TypeScript can read', async () => {
    const programs = join(import.meta.dirname, '../../../packages/sdk/kafkajs/test/types/programs')
    cpSync(programs, project, { recursive: true })
    const flags = '--strict --noEmit --target es2020 --lib es2020 --module commonjs --types node'.split(' ')
    expect(await run(process.execPath, 'node_modules/typescript/bin/tsc', ...flags, ...readdirSync(programs))).toBe('')
  })

  it('runs in jest', async () => {
    const jest = [
      programOf('jest', 'bin/jest.js'),
      '--cacheDirectory=cache',
      '--watchman=false',
      '--testTimeout=250000',
    ]
    expect(JSON.parse(await run(process.execPath, ...jest, '--json'))).toMatchObject({ numPassedTests: 1 })
  })

  it('has the files that dd-trace and applications import', async () => {
    expect(await run(process.execPath, 'deep.cjs')).toBe('NOT_LEADER_FOR_PARTITION\n')
  })
}
