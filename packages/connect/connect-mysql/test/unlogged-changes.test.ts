import { expect, it } from 'vitest'
import type { MySqlConfig } from '../src/config.ts'
import type { Database } from '../src/server/connection.ts'
import { findUnloggedChanges } from '../src/server/unlogged-changes.ts'

const GALERA = { log_slave_updates: 'OFF', wsrep_on: 'ON', wsrep_provider: '/usr/lib/libgalera_smm.so' }

/** A server that has these variables and no replica status. */
function server(variables: Readonly<Record<string, string>>): Database {
  const rows = async (_: string, [name = '']: readonly string[] = []): Promise<readonly object[]> =>
    name in variables ? [{ Value: variables[name] }] : []
  return { isMariaDb: true, rows } as unknown as Database
}

function problemOf(variables: Readonly<Record<string, string>>, writesLocally = false): Promise<unknown> {
  return findUnloggedChanges(
    server(variables),
    { 'database.local.writes.only': writesLocally } as MySqlConfig,
    () => true,
  )
}

it('refuses a Galera node that does not log the changes of other nodes, unless it takes all writes', async () => {
  expect(await problemOf(GALERA)).toMatchObject({
    message: expect.stringContaining('Galera node with log_slave_updates=OFF'),
  })
  expect(await problemOf(GALERA, true)).toBeNull()
})

it.each([
  ['log_slave_updates', 'ON'],
  ['wsrep_on', 'OFF'],
  ['wsrep_provider', 'none'],
])('accepts a server with %s=%s', async (name, value) => {
  expect(await problemOf({ ...GALERA, [name]: value })).toBeNull()
})
