import { expect, it } from 'vitest'
import type { Database } from '../src/server/connection.ts'
import { replicaProblems } from '../src/server/unlogged-changes.ts'

const GALERA = { log_slave_updates: 'OFF', wsrep_on: 'ON', wsrep_provider: '/usr/lib/libgalera_smm.so' }

/** A server that has these variables and no replica status. */
function server(variables: Readonly<Record<string, string>>): Database {
  const rows = async (_: string, [name = '']: readonly string[] = []): Promise<readonly object[]> =>
    name in variables ? [{ Value: variables[name] }] : []
  return { isMariaDb: true, rows } as unknown as Database
}

it('warns about a Galera node that does not log the changes of other nodes', async () => {
  expect(await replicaProblems(server(GALERA))).toMatchObject([
    { severity: 'warning', message: expect.stringContaining('Galera node with log_slave_updates=OFF') },
  ])
})

it.each([
  ['log_slave_updates', 'ON'],
  ['wsrep_on', 'OFF'],
  ['wsrep_provider', 'none'],
])('accepts a server with %s=%s', async (name, value) => {
  expect(await replicaProblems(server({ ...GALERA, [name]: value }))).toEqual([])
})
