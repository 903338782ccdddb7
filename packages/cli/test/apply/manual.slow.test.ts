// Runs the files and commands of docs/operate/apply.md.
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { createClient } from '@millrace/client'
import { createTestCluster, freePorts } from '@millrace/testing'
import { Ajv } from 'ajv'
import { afterEach, expect, it, onTestFinished, vi } from 'vitest'
import { parse } from 'yaml'
import { ended, CLI, startProcess, watchOutput } from '../cli-process.ts'
import { input, jsonLines, propertiesFile, run, start } from '../command.ts'
import { avro, temporaryFiles } from './fixtures.ts'

const PAGE = readFileSync(join(import.meta.dirname, '../../../../docs/operate/apply.md'), 'utf8')
const blocks = (language: string): string[] =>
  Array.from(PAGE.matchAll(new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\``, 'gms')), ([, text = '']) => text)
const [FILE = '', DELETIONS = '', WORKFLOW = ''] = blocks('yaml')
const LONG = { timeout: 180_000 }
const { directory, write } = temporaryFiles()
const ORDER = JSON.stringify(JSON.parse(avro('Order', { name: 'id', type: 'string', doc: 'Größe' })), null, 2)
write(ORDER, 'order.avsc')
afterEach(() => void vi.unstubAllEnvs())

async function openCluster() {
  const cluster = await createTestCluster({ nodes: 3, secured: true, registry: true })
  vi.stubEnv('MILLRACE_COMMAND_CONFIG', propertiesFile(cluster))
  vi.stubEnv('MILLRACE_REGISTRY', cluster.registry)
  return cluster
}

/** Runs a command line. If `answer` is given, simulates a user who types that answer at a terminal. */
function type(line = '', answer?: string) {
  const args = line
    .split(' ')
    .slice(1)
    .map((word) => (/\.(yaml|json)$/.test(word) ? join(directory, word) : word))
  const command = start(args, { stdin: input([answer ?? '']) })
  Object.assign(command.stdin, { isTTY: answer !== undefined })
  return command.ended
}

it('the commands do what the page says', LONG, async () => {
  await using cluster = await openCluster()
  const [schema, exported, plan, apply, destructive, rotate, ...others] = blocks('sh').join('').trim().split('\n')
  expect(others).toEqual([])
  write(FILE)
  expect(await type(plan)).toMatchObject({ code: 3, stderr: expect.stringContaining('BILLING_PASSWORD') })
  vi.stubEnv('BILLING_PASSWORD', 'hunter1')
  expect(await type(apply)).toMatchObject({ code: 2, stderr: expect.stringContaining('--yes') })
  expect(await type(apply, '\n')).toMatchObject({ code: 1, stderr: expect.stringContaining('not confirmed') })
  const applied = await type(apply, 'y\n')
  expect(applied).toMatchObject({ code: 0, stdout: expect.stringContaining('Applied 8 changes.') })
  expect(JSON.stringify(applied)).not.toContain('hunter')
  await expect.poll(() => type(plan), LONG).toMatchObject({ code: 0, stdout: 'No differences.\n' })

  for (const line of [schema, exported, 'millrace plan exported.yaml'])
    expect(await type(line)).toMatchObject({ code: 0 })
  const read = (name: string): string => readFileSync(join(directory, name), 'utf8')
  const validate = new Ajv({ allowUnionTypes: true }).compile(JSON.parse(read('cluster.schema.json')) as object)
  const texts = [FILE + DELETIONS, read('exported.yaml'), FILE.replace('partitions', 'partitons')]
  expect(texts.map((text) => validate(parse(text)))).toEqual([true, true, false])

  await cluster.send(
    'shop.orders',
    Array.from({ length: 1_200 }, () => ({ value: 1, timestamp: Date.now() - 10 * 86_400_000 })),
  )
  const changed = FILE.replace('partitions: 6', 'partitions: 12').replace('30d', '7d')
  write(changed)
  expect(await type(apply, 'y\n')).toMatchObject({ code: 1, stdout: blocks('text')[0] })
  await cluster.client.admin.createTopic({ name: 'shop.carts' })
  expect(await type(destructive, 'yes\n')).toMatchObject({ code: 0 })
  expect(await type(plan)).toMatchObject({
    code: 3,
    stdout: expect.stringContaining('? topic shop.carts is not in the file'),
  })
  write(changed + DELETIONS)
  expect(jsonLines(await type(`${destructive} --yes --json`))).toMatchObject([
    { changes: [{ action: 'delete' }] },
    { event: 'applied', changes: 1 },
  ])

  write(changed)
  vi.stubEnv('BILLING_PASSWORD', 'hunter2')
  expect(await type(rotate, 'y\n')).toMatchObject({ code: 0 })
  await vi.waitFor(async () => {
    await using billing = createClient({
      ...cluster.connection,
      sasl: { mechanism: 'SCRAM-SHA-512', username: 'billing', password: 'hunter2' },
    })
    expect(await billing.admin.listTopics()).toMatchObject([{ name: 'shop.orders' }])
  }, LONG)
})

it('the CI job plans, applies and detects drift, and files saved on Windows give the same plan', LONG, async () => {
  await using cluster = await openCluster()
  const reader = await cluster.addApplication({ kind: 'monitor' })
  const { env, steps } = (
    parse(WORKFLOW) as { jobs: { cluster: { env: object; steps: { if?: string; run?: string }[] } } }
  ).jobs.cluster
  const runJob = (event: string): Promise<{ stdout: string }> => {
    const lines = steps.filter((step) => step.if?.includes(`'${event}'`) ?? true).flatMap((step) => step.run ?? [])
    const script = ['npm() { :; }', 'npx() { shift; "$NODE" "$CLI" "$@"; }', ...lines].join('\n')
    const secrets = {
      PROPERTIES: readFileSync(propertiesFile(event === 'push' ? cluster : reader), 'utf8'),
      BILLING_PASSWORD: event === 'push' ? 'x' : '',
    }
    const variables = {
      ...process.env,
      ...env,
      ...secrets,
      MILLRACE_REGISTRY: cluster.registry,
      NODE: process.execPath,
      CLI,
    }
    return promisify(execFile)('sh', ['-ec', script], { cwd: directory, env: variables })
  }
  write(FILE)
  expect((await runJob('pull_request')).stdout).toContain('+ topic shop.orders')
  expect((await runJob('push')).stdout).toContain('Applied 8 changes.')
  const changed = FILE.replace('auditor', 'prüfer')
  write(changed)
  await expect(runJob('schedule')).rejects.toMatchObject({ code: 3 })

  const expected = await type('millrace plan cluster.yaml --json')
  expect(jsonLines(expected)).toMatchObject([{ changes: [{ name: expect.stringContaining('prüfer') }] }])
  for (const [bom, encoding] of [
    ['', 'utf8'],
    ['\uFEFF', 'utf16le'],
    ['\uFEFF', 'utf8'],
  ] as const) {
    const encode = (text: string): Buffer => Buffer.from(bom + text.replaceAll('\n', '\r\n'), encoding)
    write(encode(changed))
    write(encode(ORDER), 'order.avsc')
    expect(await type('millrace plan cluster.yaml --json')).toEqual(expected)
  }
})

it('millrace dev applies the file to one node, with a worker for its connectors', LONG, async () => {
  const connector = `connectors:\n  copy:\n    config: { connector.class: file-sink, topics: [shop.orders], file: ${join(directory, 'out')}, db.password: { env: DB } }\n`
  const path = write(FILE + connector)
  vi.stubEnv('DB', 'hunter2')
  const [registryPort, workerPort] = await freePorts(2)
  const dev = startProcess(
    'dev',
    '--apply',
    path,
    ...`--port 0 --no-console --json --registry-port ${registryPort} --connect ${workerPort}`.split(' '),
  )
  const [output, end] = [watchOutput(dev), ended(dev)]
  onTestFinished(async () => {
    dev.kill()
    await end
  })
  await vi.waitUntil(() => output().includes('"ready"') || dev.exitCode !== null, LONG)
  expect(output() || (await end).stderr).toContain('"topics":["shop.orders"]')
  const { local, registry, connect } = JSON.parse(/^\{"ready".*/m.exec(output())?.[0] ?? '') as {
    local: string
    registry: string
    connect: string
  }
  const flags = ['-b', local, '--registry', registry, '--connect', connect]
  expect(await run(['plan', path, '--development', ...flags])).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('secrets of connector copy'),
  })
  expect(await run(['plan', path, ...flags])).toMatchObject({ code: 1, stderr: expect.stringContaining('--skip acls') })
  const apply = (text: string) => run(['apply', write(text), '--yes', ...flags])
  expect(await apply('connectors: { copy: { config: { tasks.max: many } } }')).toMatchObject({ code: 1, stdout: '' })
  expect(await apply('connectors: { copy: { config: { tasks.max: 2 } } }')).toMatchObject({ code: 0 })
  expect((await run(['export', ...flags])).stdout).toMatch(/env: COPY_DB_PASSWORD.*tasks.max: "2"/s)
  expect(await apply('delete: { connectors: [copy] }')).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('- connector copy'),
  })
})
