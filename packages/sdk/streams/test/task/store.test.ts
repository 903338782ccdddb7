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
  const store = new TaskStore<string, number>(spec, 'topic', { read, capacity: 100 })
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
