import { expect, test } from 'vitest'
import { startRegistry } from '../../src/index.ts'
import { MemoryTopic } from '../../src/topic/memory-log.ts'
import { noted, TestRegistry } from './registry.ts'

test('a taken port is an error that says what to do', async () => {
  await using registry = await TestRegistry.start()
  const { port } = new URL(registry.url)
  const { log } = noted()
  const options = { topic: new MemoryTopic().open, log, host: '127.0.0.1', port: Number(port), info: registry.info }
  await expect(startRegistry(options)).rejects.toMatchObject({ code: 'PORT_TAKEN', fix: expect.any(String) })
})

test('a stopping registry completes in-flight requests and accepts no new ones', async () => {
  const [entered, allowed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const enter = async () => {
    entered.resolve()
    await allowed.promise
    return { name: 'alice', may: () => true }
  }
  const registry = await TestRegistry.start(new MemoryTopic(), {}, { access: { authenticate: enter } })
  const answer = registry.send('GET /subjects')
  await entered.promise
  const end = registry.close()
  await expect(fetch(registry.url)).rejects.toThrow('fetch failed')
  allowed.resolve()
  expect(await answer).toMatchObject({ status: 200, body: [] })
  await end
})

test('records that cannot be used and requests that fail are in the log', async () => {
  const topic = new MemoryTopic()
  topic.append(new TextEncoder().encode('{}'), null)
  const log = noted()
  await using registry = await TestRegistry.start(topic, {}, log)
  topic.append = () => {
    throw new Error('the disk is full')
  }
  // Retries of a failing request must not flood the log.
  for (let at = 0; at < 3; at++)
    expect(await registry.call('POST /subjects/a/versions', { schema: '"int"' })).toBe('500 50001')
  expect(log.lines).toStrictEqual([
    'a record of the schema registry cannot be used',
    'a request to the schema registry failed',
  ])
})
