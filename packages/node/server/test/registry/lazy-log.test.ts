import type { OpenRegistryLog, RegistryLog } from '@millrace/registry-server'
import { expect, test } from 'vitest'
import { LazyLog } from '../../src/registry/lazy-log.ts'

test('a topic that cannot be used is opened again by the next request', async () => {
  const events: string[] = []
  const opened: RegistryLog = {
    current: async () => void events.push('current'),
    isMirrored: async () => false,
    write: async (decide) => decide().answer,
    close: async () => void events.push('close'),
  }
  const openNow: OpenRegistryLog = async () => {
    events.push('open')
    if (events.length === 1) throw new Error('two partitions')
    return opened
  }
  const log = new LazyLog(openNow)
  const ignore = (): void => {}
  await log.start(ignore, ignore)
  await expect(log.current()).rejects.toThrow('two partitions')
  await log.current()
  await log.close()
  expect(events).toStrictEqual(['open', 'open', 'current', 'close'])
})

test("a log that cannot be opened does not block the registry's shutdown", async () => {
  const log = new LazyLog(() => Promise.reject(new Error('two partitions')))
  const ignore = (): void => {}
  await log.start(ignore, ignore)
  const request = log.current()
  await Promise.all([log.close(), expect(request).rejects.toThrow('two partitions')])
})
