import { expect, test } from 'vitest'
import { ClientTable } from '../../src/traffic/client-table.ts'

/** Adds the given number of requests to a client's counters, with one produced record each. */
function write(table: ClientTable, clientId: string, requests: number): void {
  const client = table.find('alice', clientId)
  client.recordsIn += requests
  client.other.count += requests
  client.activity += requests
}

test('the quietest clients are counted together, and nothing is lost', () => {
  const table = new ClientTable()
  for (let at = 0; at < 3000; at++) {
    write(table, `once-${at}`, 1)
    if (at % 30 === 0) write(table, 'busy', 1)
  }
  const all = [...table.all()]
  expect(all.length).toBeLessThanOrEqual(501)
  expect(all.reduce((sum, { recordsIn }) => sum + recordsIn, 0)).toBe(3100)
  expect(all.find(({ clientId }) => clientId === 'busy')?.recordsIn).toBe(100)
  const others = all.find(({ user }) => user === '')
  expect(others).toMatchObject({ clientId: '', recordsIn: 3002 - all.length })
  expect(others?.other.count).toBe(others?.recordsIn)
})

test('a client that was busy long ago makes room for one that is busy now', () => {
  const table = new ClientTable()
  write(table, 'before', 64)
  for (let at = 0; at < 3000; at++) {
    write(table, `once-${at}`, 1)
    if (at % 50 === 0) write(table, 'now', 10)
  }
  const ids = Array.from(table.all(), ({ clientId }) => clientId)
  expect(ids).toContain('now')
  expect(ids).not.toContain('before')
})

test('users with the same client id are counted separately, and a client without an id is not mistaken for the aggregate', () => {
  const table = new ClientTable()
  for (const user of ['alice', 'bob']) table.find(user, '').recordsIn++
  expect(Array.from(table.all(), ({ user, recordsIn }) => [user, recordsIn])).toStrictEqual([
    ['alice', 1],
    ['bob', 1],
  ])
})
