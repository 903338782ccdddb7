import { readFileSync } from 'node:fs'
import { NonRetriableError, text } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'
import { afterAll, expect, test } from 'vitest'
import { QUICK_COORDINATORS } from '../../../node/testing/test/quick-groups.ts'
import { connectTo, runConfirmed } from '../command.ts'

const cluster = await createTestCluster({ nodes: 2, properties: QUICK_COORDINATORS })
afterAll(() => cluster.close())

const { client } = cluster
const PAGE = readFileSync(new URL('../../../../docs/operate/share-groups.md', import.meta.url), 'utf8')
const LONG_TIMEOUT = { timeout: 60_000 }
const QUEUE = { group: 'thumbnails', topics: ['uploads'], key: text, value: text }

/** Runs the commands under a heading of the guide, and returns their output. */
async function follow(heading: string): Promise<string> {
  const section = PAGE.split(`## ${heading}\n`)[1]?.split('\n## ')[0] ?? ''
  let output = ''
  for (const [, line = ''] of section.matchAll(/^millrace (.*)$/gm)) {
    const { code, stdout, stderr } = await runConfirmed([...line.split(' '), ...connectTo(cluster)])
    expect(code, `${line}: ${stderr}`).toBe(0)
    output += stdout
  }
  expect(output).not.toBe('')
  return output
}

test('the broker keeps a rejected and an exhausted job as dead letters, and both are sent back and done', async () => {
  await follow('Configure a group')
  await follow('Keep dead letters')
  await client.admin.configs.alter([
    { type: 'group', name: QUEUE.group, changes: { 'share.delivery.count.limit': '2' } },
  ])
  // Put the two partitions on different brokers, so that the dead letters of at least one partition must be written to
  // another broker.
  await client.admin.createTopic({ name: 'uploads', assignments: [[1], [2]] })
  const send = (partition: number, key: string) =>
    client.producer().send({ topic: 'uploads', partition, key, value: `${key}.jpg`, headers: { trace: key } })
  const deadLetters = async () => (await client.deadLetters.list('dlq.uploads')).total

  await send(0, 'rejected')
  const rejecting = client.queue(QUEUE)
  const rejections = rejecting.run({}, () => Promise.reject(new NonRetriableError('not an image')))
  await expect.poll(deadLetters, LONG_TIMEOUT).toBe(1)
  await Promise.all([rejecting.close(), rejections])

  await send(1, 'exhausted')
  for (let delivery = 0; delivery < 2; delivery++) {
    // Closing a worker releases any job that is waiting to be retried.
    const closing = client.queue(QUEUE)
    await closing.run({ retry: { delayMs: 60_000 } }, () => {
      void closing.close()
      throw new Error('interrupted')
    })
  }
  await expect.poll(deadLetters, LONG_TIMEOUT).toBe(2)
  const failure = {
    writer: 'share-group',
    failedIn: 'thumbnails',
    origin: 'uploads',
    originOffset: 0,
    state: 'waiting',
  }
  const letters = []
  for await (const letter of client.deadLetters.read('dlq.uploads')) letters.push(letter)
  expect(letters).toMatchObject([
    { ...failure, originPartition: 0, attempts: 1, message: 'Offset rejected by client.' },
    { ...failure, originPartition: 1, attempts: 2, message: 'Offset delivery count exceeded the threshold.' },
  ])

  expect(await follow('Send dead letters back')).toMatch(
    /^(?=.*rejected by client)(?=.*delivery count exceeded).*Sent 2 records back to uploads/s,
  )
  const done = new Set<string>()
  const fixed = client.queue(QUEUE)
  const running = fixed.run({}, ({ partition, key, value, headers }, { attempt }) => {
    const pairs = headers.map((header) => `${header.key}=${Buffer.from(header.value ?? []).toString()}`)
    done.add([partition, key, value, ...pairs, attempt].join(' '))
  })
  await expect.poll(() => done.size, LONG_TIMEOUT).toBe(2)
  await expect
    .poll(async () => (await client.admin.groups.lag(QUEUE.group)).partitions.map(({ lag }) => lag), LONG_TIMEOUT)
    .toEqual([0, 0])
  await Promise.all([fixed.close(), running])
  expect([...done].toSorted()).toEqual([
    '0 rejected rejected.jpg trace=rejected millrace-sent-back=1 1',
    '1 exhausted exhausted.jpg trace=exhausted millrace-sent-back=1 1',
  ])

  expect(await follow('Describe and reset a group')).toContain('START-OFFSET')
  expect(await follow('Lower the feature level')).toContain('Set share.version to 1.')
})
