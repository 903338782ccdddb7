import { json, text } from '@millrace/client'
import { expect, it } from 'vitest'
import { plainKeys } from '../../src/task/keys.ts'
import { type StoredValue, TaskStore } from '../../src/task/store.ts'

it('keys that are only read leave the memory, and changes stay until the database has them', () => {
  const database = new Map<string, StoredValue>()
  let reads = 0
  const read = (key: Uint8Array): StoredValue | undefined => {
    reads++
    return database.get(text.decode(key))
  }
  const spec = { name: 'values', keys: plainKeys(text), value: json<number>(), role: 'table' } as const
  const store = new TaskStore<string, number>(spec, 'topic', { read, capacity: 20_000 })
  const readOthers = (): void => {
    for (let key = 0; key < 1000; key++) store.get(`other ${key}`)
  }
  store.set('a', 1, 0)
  readOthers()
  expect(store.get('a')).toBe(1)
  const [change] = store.takeChanges()
  readOthers()
  expect(store.get('a')).toBe(1)
  database.set('a', { value: change?.value ?? new Uint8Array(), timestamp: 0 })
  store.trim()
  readOthers()
  reads = 0
  expect(store.get('a')).toBe(1)
  expect(reads).toBe(1)
})

it('the cache holds fewer entries if they are larger', () => {
  const cached = (bytes: number): number => {
    let reads = 0
    const read = (): StoredValue => ({ value: Buffer.alloc(bytes), timestamp: reads++ })
    const spec = { name: 'values', keys: plainKeys(text), value: text, role: 'table' } as const
    const store = new TaskStore(spec, 'topic', { read, capacity: 100_000 })
    for (let key = 0; key < 100; key++) store.get(`${key}`)
    for (let key = 99; key >= 0; key--) store.get(`${key}`)
    return 200 - reads
  }
  expect(cached(10)).toBe(100)
  expect(cached(50_000)).toBeLessThanOrEqual(4)
})
