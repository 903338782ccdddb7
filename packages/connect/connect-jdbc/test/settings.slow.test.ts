import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer, type Server } from 'node:net'
import { DatabaseSync } from 'node:sqlite'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runSink, runSource, withoutPasswords } from '@millrace/connect'
import { describe, expect, it } from 'vitest'
import { parseConnectionUrl } from '../src/database/connection-url.ts'
import { splitName } from '../src/database/table-name.ts'
import { jdbcSink, jdbcSource } from '../src/index.ts'
import { dateText, dateTimeText, type Instant, parseDateTime, timeText } from '../src/times.ts'
import { keyed, struct, TEXT } from './suites/place.ts'

describe('connection.url', () => {
  it('may be a JDBC URL or an ordinary one', () => {
    const shop = { host: 'db', port: 5433, user: 'ada', password: 'a&b', database: 'shop', tls: { isOptional: false } }
    expect(parseConnectionUrl('jdbc:postgresql://db:5433/shop?user=ada&password=a%26b')).toMatchObject(shop)
    expect(parseConnectionUrl('postgres://ada:a%26b@db:5433/shop')).toMatchObject({ ...shop, product: 'postgresql' })
    expect(parseConnectionUrl('jdbc:postgresql:shop', { user: 'ada' })).toMatchObject({
      host: 'localhost',
      port: 5432,
      user: 'ada',
    })
    expect(parseConnectionUrl('jdbc:mariadb://db/shop?sslMode=verify-full')).toMatchObject({
      product: 'mysql',
      port: 3306,
      tls: { isOptional: false, rejectUnauthorized: true, checksHost: true },
    })
    expect(parseConnectionUrl('jdbc:mariadb:sequential://db/shop')).toMatchObject({ host: 'db', database: 'shop' })
    expect(parseConnectionUrl('jdbc:mysql://db/shop?sslMode=DISABLED')).toMatchObject({ tls: null })
    expect(parseConnectionUrl('jdbc:sqlite:/var/shop.db')).toMatchObject({
      product: 'sqlite',
      database: '/var/shop.db',
    })
  })

  it('is refused with the reason, and without its password', () => {
    expect(() => parseConnectionUrl('jdbc:oracle:thin:ada:secret@db')).toThrow(/must begin with jdbc:postgresql:/)
    expect(() => parseConnectionUrl('jdbc:postgresql://one,two/shop')).toThrow(/several hosts/)
    expect(withoutPasswords('jdbc:mysql://ada:secret@db/shop?password=secret&x=1')).toBe(
      'jdbc:mysql://ada:[hidden]@db/shop?password=[hidden]&x=1',
    )
  })
})

it.each(['/', '://a:'])('a connection.url that repeats %s 200,000 times is parsed quickly', (more) => {
  for (const start of ['jdbc:postgresql://ada:', 'jdbc:postgresql://ada:x@']) {
    const url = start + more.repeat(200_000)
    expect(withoutPasswords(url)).toMatch(/^jdbc:postgresql:/)
    expect(withoutPasswords(url.slice('jdbc:'.length))).toMatch(/^postgresql:/)
    expect(() => parseConnectionUrl(`${url}?ssl=maybe`)).toThrow(/./)
  }
})

describe('TLS in connection.url', () => {
  const tlsOf = (url: string) => parseConnectionUrl(`jdbc:${url}`).tls
  const checked = { isOptional: false, rejectUnauthorized: true, checksHost: true }

  it.each(['ssl=true', 'ssl=TRUE', 'ssl', 'ssl=', 'useSSL=yes', 'USESSL=Yes', 'useSsl=1', 'requireSSL=on'])(
    'is on with %s',
    (parameter) => {
      expect(tlsOf(`postgresql://db/shop?${parameter}`)).toEqual(checked)
      expect(tlsOf(`mysql://db/shop?a=b&${parameter}`)).toEqual(checked)
    },
  )

  it('is not guessed', () => {
    for (const parameter of ['useSSL=treu', 'ssl=2', 'requireSSL=require', 'verifyServerCertificate=x'])
      expect(() => tlsOf(`mysql://db/shop?${parameter}`)).toThrow(
        `It has ${parameter}, which is neither true nor false`,
      )
    expect(() => tlsOf('mysql://db/shop?SSLMODE=on')).toThrow('unknown sslmode "on"')
    expect(tlsOf('mysql://db/shop?useSSL=NO')).toMatchObject({ isOptional: true })
    expect(tlsOf('mysql://db/shop?SslMode=Required')).toMatchObject({ isOptional: false, rejectUnauthorized: false })
    const trusting = { isOptional: false, rejectUnauthorized: false }
    expect(tlsOf('mysql://db/shop?useSSL=true&verifyServerCertificate=FALSE')).toMatchObject(trusting)
    expect(tlsOf('mysql://db/shop?verifyServerCertificate=True')).toMatchObject({ rejectUnauthorized: true })
  })

  it("checks the certificate against a given root, as PostgreSQL's own clients do", () => {
    const directory = mkdtempSync(join(tmpdir(), 'connect-jdbc-'))
    const path = join(directory, 'root.crt')
    writeFileSync(path, 'the root')
    const withRoot = { isOptional: false, rejectUnauthorized: true, checksHost: false, ca: 'the root' }
    expect(tlsOf(`postgresql://db/shop?sslmode=require&sslrootcert=${path}`)).toEqual(withRoot)
    expect(tlsOf('postgresql://db/shop?sslmode=require')).toMatchObject({ rejectUnauthorized: false })
    expect(tlsOf(`postgresql://db/shop?sslrootcert=${path}&sslmode=prefer`)).toMatchObject({ isOptional: true })
    expect(tlsOf('postgresql://db/shop?sslrootcert=system')).toEqual(checked)
    rmSync(directory, { recursive: true })
  })
})

it.each(['a#b', '100%', '%zz', 'ä#', '#'])('takes the password %s in connection.url literally', (password) => {
  const shop = { host: 'db', user: 'ada', password, database: 'shop' }
  expect(parseConnectionUrl(`jdbc:postgresql://db/shop?user=ada&password=${password}`)).toMatchObject(shop)
  expect(parseConnectionUrl(`postgres://ada:${password}@db/shop?ssl`)).toMatchObject(shop)
})

it('finds a password with any characters before the host, and none if it is absent', () => {
  const shop = { host: 'db', port: 5433, user: 'ada', database: 'shop' }
  for (const password of ['a/b?c', 'a?b#c', '12a/3'])
    expect(parseConnectionUrl(`postgres://ada:${password}@db:5433/shop?ssl=yes`)).toMatchObject({ ...shop, password })
  for (const host of ['db:5433', '[::1]:5433'])
    expect(parseConnectionUrl(`jdbc:postgresql://${host}/shop?user=ada@corp&password=a/b?c`)).toMatchObject({
      host: host === 'db:5433' ? 'db' : '::1',
      port: 5433,
      user: 'ada@corp',
      password: 'a/b?c',
    })
})

describe('the settings', () => {
  const url = 'jdbc:sqlite:unused.db'
  const sink = (more: Readonly<Record<string, string>>) => runSink(jdbcSink, { 'connection.url': url, ...more })

  it('of the sink are refused when rows would be lost or stored elsewhere', async () => {
    await expect(sink({ 'delete.enabled': 'true', 'pk.mode': 'record_value' })).rejects.toThrow(
      /needs pk.mode=record_key/,
    )
    await expect(sink({ 'insert.mode': 'upsert', 'pk.mode': 'none' })).rejects.toThrow(/needs a primary key/)
    await expect(sink({ 'column.naming.strategy': 'com.example.Mine' })).rejects.toThrow(/ReplaceField/)
    await expect(sink({ 'db.timezone': 'Mars/Olympus' })).rejects.toThrow(/db.timezone/)
  })

  it('of the source are refused when they contradict each other', async () => {
    const source = (more: Readonly<Record<string, string>>) =>
      runSource(jdbcSource, { 'connection.url': url, 'topic.prefix': '', ...more })
    await expect(source({ mode: 'timestamp' })).rejects.toThrow(/needs timestamp.column.name/)
    await expect(source({ mode: 'bulk', query: 'SELECT 1', 'table.whitelist': 'a' })).rejects.toThrow(
      /cannot be combined/,
    )
    await expect(source({ mode: 'bulk', 'table.include.list': '(' })).rejects.toThrow(/not a valid regular expression/)
  })

  it("accept Debezium's names, and then join the parts of a topic name", async () => {
    const directory = mkdtempSync(join(tmpdir(), 'connect-jdbc-'))
    const config = {
      'connector.class': 'io.debezium.connector.jdbc.JdbcSinkConnector',
      'connection.url': `jdbc:sqlite:${join(directory, 'test.db')}`,
      'connection.username': 'nobody',
      'insert.mode': 'upsert',
      'primary.key.mode': 'record_key',
      'schema.evolution': 'basic',
      'field.exclude.list': 'shop.public.orders:secret',
    }
    const run = await runSink(jdbcSink, config)
    const value = { schema: struct({ name: TEXT, secret: TEXT }), value: { name: 'a', secret: 'b' } }
    await run.put([keyed('shop.public.orders', 1, value)])
    await run.stop()
    const database = new DatabaseSync(join(directory, 'test.db'))
    expect({ ...database.prepare('SELECT * FROM shop_public_orders').get() }).toEqual({ id: 1, name: 'a' })
    database.close()
    rmSync(directory, { recursive: true })
  })
})

describe('a new connector', () => {
  /** Starts a fake PostgreSQL server that rejects each login with an error code, or closes the connection. */
  async function start(code: string | null): Promise<{ readonly server: Server; readonly url: string }> {
    const server = createServer((socket) => {
      const fields = Buffer.from(`SFATAL\0C${code}\0Mpassword authentication failed for user "ada"\0\0`)
      const answer = Buffer.concat([Buffer.from([0x45, 0, 0, 0, fields.length + 4]), fields])
      socket.on('error', () => undefined).once('data', () => socket.end(code === null ? '' : answer))
    })
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    const { port } = server.address() as AddressInfo
    return { server, url: `jdbc:postgresql://127.0.0.1:${port}/shop?user=ada&sslmode=disable` }
  }

  it('is refused when the database refuses its login', async () => {
    const { server, url } = await start('28P01')
    const refusal = 'connection.url: The database rejected the connection: password authentication failed'
    await expect(runSink(jdbcSink, { 'connection.url': url })).rejects.toThrow(refusal)
    const source = { 'connection.url': url, 'topic.prefix': '', mode: 'bulk', query: 'SELECT 1' }
    await expect(runSource(jdbcSource, source)).rejects.toThrow(refusal)
    server.close()
  })

  it('waits for an unreachable database', async () => {
    const { server, url } = await start(null)
    await using run = await runSink(jdbcSink, { 'connection.url': url })
    expect(run.reports.statuses).toEqual([])
    server.close()
  })
})

it('splits the names of tables at dots outside of quotes', () => {
  expect(splitName('sales."my.table"')).toEqual(['sales', 'my.table'])
  expect(splitName('`a``b`.c')).toEqual(['a`b', 'c'])
  expect(() => splitName('sales.')).toThrow(/not a valid table name/)
})

it('writes and reads times before 1970, before Christ, after 9999 and in other zones', () => {
  for (const zone of ['UTC', 'America/New_York', 'Asia/Kolkata'])
    for (const ms of [-1, 0, 1_707_732_672_123, -62_200_000_000_000, 253_402_300_800_000]) {
      const instant = { ms, nanos: 456_000 }
      expect(parseDateTime(dateTimeText(instant, zone), zone)).toEqual(instant)
    }
  expect(dateTimeText({ ms: -62_200_000_000_000, nanos: 0 })).toBe('0003-12-17 14:13:20.000 BC')
  expect(dateText(19_765)).toBe('2024-02-12')
  // PostgreSQL's maximum date, followed by positive and negative infinity.
  expect([2_145_042_905, 2_146_033_979, -(2 ** 31)].map(dateText)).toEqual(['5874897-12-31', 'infinity', '-infinity'])
  for (const [text, written] of [
    ['-0043-03-15T12:00:00.5Z', '0044-03-15 12:00:00.500 BC'],
    ['0000-12-31T00:00:00Z', '0001-12-31 00:00:00.000 BC'],
    ['+285000-12-31T23:59:59.999999Z', '285000-12-31 23:59:59.999999'],
    ['infinity', 'infinity'],
  ] as const)
    expect(dateTimeText(parseDateTime(text) as Instant)).toBe(written)
  expect(parseDateTime('2024-02-30')).toBeNull()
  // In New York, 1:30 occurs twice on this day. The earlier instant is used.
  expect(parseDateTime('2024-11-03 01:30:00', 'America/New_York')).toEqual({
    ms: Date.UTC(2024, 10, 3, 5, 30),
    nanos: 0,
  })
})

it.each([
  [36_672_123, 456_000, '10:11:12.123456'],
  [86_400_000, 0, '24:00:00.000'],
  [3_020_399_000, 0, '838:59:59.000'],
  [-3_600_000, 0, '-01:00:00.000'],
  [-1, 500_000, '-00:00:00.0005'],
])('writes a time of %i ms and %i ns as %s', (ms, nanos, text) => {
  expect(timeText({ ms, nanos })).toBe(text)
})
