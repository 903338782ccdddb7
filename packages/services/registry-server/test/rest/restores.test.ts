import { expect, test } from 'vitest'
import { MemoryTopic } from '../../src/topic/memory-log.ts'
import type { OpenRegistryLog } from '../../src/topic/registry-log.ts'
import { record, TestRegistry } from './registry.ts'

function startAfter(restores: number, topic: MemoryTopic): Promise<TestRegistry> {
  const open: OpenRegistryLog = (...[apply, broken, , , opened]) => {
    opened?.(restores)
    return topic.open(apply, broken)
  }
  return TestRegistry.start(Object.assign(new MemoryTopic(), { open }))
}

test.each([1, 2])('each context skips the IDs that %d restores may have lost, and only once', async (restores) => {
  const gap = restores * 1_000_000
  await using lost = await TestRegistry.start()
  await lost.call('PUT /mode/a', { mode: 'IMPORT' })
  await lost.register('a', record('A', 'x'), { id: 5_000_000 })

  await using restored = await startAfter(restores, lost.topic)
  expect(await restored.register('same', record('A', 'x'))).toBe(5_000_000)
  expect(await restored.register('b', record('B', 'x'))).toBe(5_000_001 + gap)
  expect(await restored.register(':.new:b', record('B', 'x'))).toBe(1 + gap)
  await restored.call('DELETE /subjects/b')
  await restored.call('DELETE /subjects/b?permanent=true')
  lost.topic.compact()

  await using restarted = await startAfter(restores, lost.topic)
  expect(await restarted.register('c', record('C', 'x'))).toBe(5_000_002 + gap)
})

test('a topic from a cluster that was restored twice repeats no ID when its new cluster is restored', async () => {
  const nextId = async (restores: number): Promise<unknown> => {
    const topic = new MemoryTopic()
    await using source = await startAfter(2, topic)
    await source.register('a', record('A', 'x'))
    await using target = await startAfter(restores, topic)
    return await target.register('b', record('B', 'x'))
  }
  expect(await nextId(1)).not.toBe(await nextId(0))
})
