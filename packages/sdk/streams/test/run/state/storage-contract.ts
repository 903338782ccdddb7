import type { SnapshotStorage } from '@millrace/streams'
import { expect, it } from 'vitest'

/** The contract tests for snapshot storages. `create` must return an empty storage. */
export function storageContract(create: () => Promise<SnapshotStorage>): void {
  const bytes = (text: string): Uint8Array => Buffer.from(text)
  const textOf = (content: Uint8Array | null): string | null => content && Buffer.from(content).toString()

  it('has nothing at first', async () => {
    const storage = await create()
    expect(await storage.get('task/files/a')).toBeNull()
    expect(await storage.list('task/files')).toEqual([])
    await storage.delete(['task/files/a'])
  })

  it('returns, lists and deletes what was stored', async () => {
    const storage = await create()
    const names = ['a', 'b', 'c', 'd', 'e'].map((name) => `task/files/${name}`)
    await Promise.all(names.map((name) => storage.put(name, bytes(`content of ${name}`))))
    await storage.put('task/manifests/1.json', bytes('{}'))
    await storage.put('task/files/a', bytes('other content'))
    expect((await storage.list('task/files')).toSorted()).toEqual(names)
    const inTask = (await storage.list('task')).map((name) => name.split('/')[1])
    expect(new Set(inTask)).toEqual(new Set(['files', 'manifests']))
    expect(textOf(await storage.get('task/files/a'))).toBe('other content')
    expect(textOf(await storage.get('task/files/b'))).toBe('content of task/files/b')
    await storage.delete(names.slice(1))
    expect(await storage.list('task/files')).toEqual(['task/files/a'])
    expect(await storage.list('task/manifests')).toEqual(['task/manifests/1.json'])
  })

  it('stores megabytes of any bytes, and nothing', async () => {
    const storage = await create()
    const content = Uint8Array.from({ length: 3 << 20 }, (_, at) => (at * 31 + (at >> 8)) & 255)
    await storage.put('task/files/large', content)
    await storage.put('task/files/empty', new Uint8Array())
    expect(Buffer.from((await storage.get('task/files/large')) ?? []).equals(content)).toBe(true)
    expect(await storage.get('task/files/empty')).toHaveLength(0)
  })
}
