import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { type Client, createClient, text } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'
import { afterAll, expect, test } from 'vitest'
import { runSnippet } from '../../../sdk/client/test/integration/snippets.ts'
import { QUICK_COORDINATORS } from '../../../node/testing/test/quick-groups.ts'
import { connectTo, type Ended, jsonLines, run, start } from '../command.ts'

const cluster = await createTestCluster({ nodes: 1, properties: QUICK_COORDINATORS })
afterAll(() => cluster.close())

const PAGE = 'develop/dead-letters'
const QUEUE_PAGE = 'develop/queues'
const LONG_TIMEOUT = { timeout: 60_000 }
const BOOTSTRAP = connectTo(cluster)
const millrace = (line: string): Promise<Ended> =>
  run([...(line.match(/"[^"]*"|\S+/g) ?? []).map((word) => word.replaceAll('"', '')), ...BOOTSTRAP])

/** Runs the commands under a heading of the guide, and checks their output against the guide's. */
async function follow(heading: string, guide = PAGE): Promise<void> {
  const page = readFileSync(new URL(`../../../../docs/${guide}.md`, import.meta.url), 'utf8')
  const section = page.split(`## ${heading}\n`)[1]?.split('\n## ')[0] ?? ''
  const commands = [...section.matchAll(/^(?:\$ )?millrace (.*)\n((?:(?!```|millrace).*\n)*)/gm)]
  expect(commands).not.toEqual([])
  for (const [, line = '', output = ''] of commands) {
    const { code, stdout } = await millrace(line)
    expect(code).toBe(0)
    expect(stdout.replaceAll(/[\d-]{10}T[\d:]{8}Z/g, '2026-01-31T12:00:00Z')).toContain(output)
  }
}

/** Starts the worker of the guide, and returns the function that stops it. */
function startWorker(env: object, log: (line: string) => void, guide = PAGE): () => Promise<unknown> {
  const client: Client = createClient(cluster.connection)
  const scope = { createClient: () => client, text, process: { env, once: () => undefined }, console: { log } }
  const running = runSnippet(guide, 'Run a worker', { scope })
  return () => Promise.all([client.close(), running])
}

test('the job of the guide fails three times, is found by its cause, is sent back and is done', async () => {
  const lines: string[] = []
  const log = (line: string): void => void lines.push(line)
  await follow('Create a job')
  const stopFailing = startWorker({}, log)
  await expect.poll(async () => (await cluster.client.deadLetters.list('jobs.dead')).total, LONG_TIMEOUT).toBe(1)
  await follow('Find the cause')
  await stopFailing()
  const stopFixed = startWorker({ SMTP_HOST: 'localhost' }, log)
  await follow('Send the job back')
  await expect.poll(() => lines.length, LONG_TIMEOUT).toBe(5)
  await stopFixed()
  await runSnippet(PAGE, 'Send back from code', { scope: { client: cluster.client, console: { log } } })
  expect(lines).toEqual([
    ...[1, 2, 3, 1].map((attempt) => `invoice-7: attempt ${attempt}`),
    'invoice-7: mailed to ada@example.com',
    'no mail server is configured: 0 sent back',
  ])
})

test('the job of the queue guide fails three times, is found by its cause, is sent back and is done', async () => {
  const lines: string[] = []
  const log = (line: string): void => void lines.push(line)
  await follow('Create a job', QUEUE_PAGE)
  const logAndThrow = (line: string): never => {
    log(line)
    throw new Error('no bucket is configured')
  }
  const stopFailing = startWorker({}, logAndThrow, QUEUE_PAGE)
  await expect.poll(async () => (await cluster.client.deadLetters.list('uploads.dead')).total, LONG_TIMEOUT).toBe(1)
  const { stdout } = await millrace('dead-letters show uploads.dead --cause bucket')
  expect(stdout).toMatch(/Failed in +thumbnails.*\nAttempts +3/)
  await stopFailing()
  const stopFixed = startWorker({}, log, QUEUE_PAGE)
  expect((await millrace('dead-letters send-back uploads.dead --origin uploads --cause bucket')).code).toBe(0)
  await expect.poll(() => lines.length, LONG_TIMEOUT).toBe(4)
  await stopFixed()
  expect(lines).toEqual([1, 2, 3, 1].map((attempt) => `photo-7: resized beach.jpg at attempt ${attempt}`))
})

async function fail(origin: string, values: readonly (string | Buffer)[]): Promise<void> {
  const configs = { 'max.message.bytes': '1000' }
  await cluster.client.admin.createTopics([
    { name: origin, configs },
    { name: `${origin}.dead`, partitions: 1 },
  ])
  const headers = { '__connect.errors.topic': origin }
  await cluster.client.producer().sendAll(values.map((value) => ({ topic: `${origin}.dead`, value, headers })))
}

test('a rejected record ends the command with its position and the option that excludes it', async () => {
  await fail('small', [Buffer.of(255), randomBytes(2_000), 'c'])
  const stopped = await millrace('dead-letters send-back small.dead --origin small --json')
  expect(stopped).toMatchObject({ code: 1, stderr: expect.stringContaining('--except 0:1') })
  expect(jsonLines(stopped)).toMatchObject([{ sent: 1, rejected: { partition: 0, offset: 1 } }])
  expect((await millrace('dead-letters send-back small.dead --origin small --except 0:1')).code).toBe(0)
  expect(jsonLines(await millrace('dead-letters list small.dead --since 1h --json'))).toMatchObject([
    { sent: 2, waiting: 1 },
  ])
  const first = await millrace('dead-letters show small.dead --limit 1 --json')
  expect(jsonLines(first)).toMatchObject([{ state: 'sent', value: { base64: '/w==' } }])
  expect(first.stderr).toContain('There are more')
})

test('the list does not suggest sending dead letters back to an internal topic', async () => {
  await fail('app-by-customer-repartition', ['a'])
  const { stderr } = await millrace('dead-letters list app-by-customer-repartition.dead')
  expect(stderr).toContain('0 waiting')
  expect(stderr).not.toContain('send-back')
})

test('an interrupted run says how to continue', async () => {
  await fail('slow', ['a', 'b'])
  const command = start(['dead-letters', 'send-back', 'slow.dead', '--origin', 'slow', '--rate', '0.001', ...BOOTSTRAP])
  await expect.poll(async () => (await cluster.client.deadLetters.list('slow.dead')).sent, LONG_TIMEOUT).toBe(1)
  command.kill('SIGINT')
  expect(await command.ended).toMatchObject({ code: 1, stderr: expect.stringContaining('Run it again') })
})

test.for(['send-back t', 'list t --since soon', 'list t --cause ""', 'show t --at 7'])(
  '"%s" is a usage error',
  async (line) => {
    expect((await millrace(`dead-letters ${line}`)).code).toBe(2)
  },
)
