// The task must survive a server restart, a connection limit and a killed session.
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import type { Properties } from '@millrace/connect'
import { HAS_SERVERS } from '@millrace/test-servers'
import { describe, expect, it } from 'vitest'
import { validConfig } from '../../connect/src/settings/config-values.ts'
import { mysql } from '../src/connector.ts'
import { Database } from '../src/server/connection.ts'
import { type Flavour, useDatabase } from './databases.ts'

describe.skipIf(!HAS_SERVERS).each<Flavour>(['mariadb', 'mysql'])('%s', (flavour) => {
  const database = useDatabase(flavour)

  function session(more: Properties = {}): Promise<Database> {
    const properties = database.config('test', more)
    return Database.connect(validConfig(mysql.config, properties), properties)
  }

  it('tries again wherever a new connection breaks', async () => {
    const { HOST = '', PORT } = database.server.settings
    let answersLeft = 0
    await using proxy = createServer((client) => {
      const server = connect(Number(PORT), HOST)
      client.on('error', () => undefined).on('close', () => server.destroy())
      server.on('error', () => undefined).on('close', () => client.destroy())
      server.on('data', (bytes) => (answersLeft-- > 0 ? client.write(bytes) : client.destroy()))
      client.pipe(server)
    })
    await once(proxy.listen(0, '127.0.0.1'), 'listening')
    const port = String((proxy.address() as AddressInfo).port)
    const errors: unknown[] = []
    for (let answers = 0; answers === errors.length; answers++) {
      answersLeft = answers
      await session({ 'database.hostname': '127.0.0.1', 'database.port': port }).then(
        (opened) => opened.destroy(),
        (error: unknown) => errors.push(error),
      )
    }
    expect(errors.length).toBeGreaterThan(3)
    for (const error of errors) expect(error).toMatchObject({ retriable: true })
  })

  it('tries again after its session was killed', async () => {
    await using own = await session()
    await expect(own.run('KILL CONNECTION_ID()')).rejects.toMatchObject({ retriable: true })
  })

  it('tries again while its user has too many connections', async () => {
    await database.run("CREATE USER few IDENTIFIED BY 'secret' WITH MAX_USER_CONNECTIONS 1")
    const user = { 'database.user': 'few', 'database.password': 'secret' }
    await using _ = await session(user)
    await expect(session(user)).rejects.toMatchObject({ retriable: true })
  })
})
