// Tests where the connector resumes: after a restart, with a busy, lost or new slot, and during long transactions.
import type { SourceRecord, SourceRun } from '@millrace/connect'
import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import type { Client } from 'pg'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { changeOf, idsOf } from '../../cdc/test/records.ts'
import { parseLsn } from '../src/replication/position.ts'
import { commitUntil, connectTo, createDatabase, skipAhead, offsetField, startServer, streaming } from './databases.ts'

const TABLE = 'CREATE TABLE items (id integer PRIMARY KEY, note text)'

/** Runs a shell command in the data directory of the server, which may be in a container. */
async function runOnServer(sql: Client, command: string): Promise<void> {
  await sql.query(`COPY (SELECT 1 WHERE false) TO PROGRAM '${command}'`)
}

let server: TestServer
beforeAll(async () => {
  if (HAS_SERVERS) server = await startServer('postgres')
})
afterAll(async () => {
  if (HAS_SERVERS) await server[Symbol.asyncDispose]()
})

it.skipIf(!HAS_SERVERS)(
  'the position is that of the commit: a row that was written early and committed late arrives after a restart',
  async () => {
    await using database = await createDatabase(server, TABLE)
    const { sql, read, properties } = database
    const late = await connectTo(server, properties['database.dbname'])
    const first = await read({ 'snapshot.mode': 'no_data' })
    await commitUntil(first, async () => (await database.confirmed()) !== undefined)
    await late.query("BEGIN; INSERT INTO items VALUES (1, 'early')")
    await sql.query("INSERT INTO items VALUES (2, 'late')")
    expect(idsOf(await first.take(1))).toEqual([2])
    await first.commit()
    await first.stop()
    await late.query('COMMIT')
    await late.end()
    await sql.query('INSERT INTO items VALUES (3)')
    await using second = await read({ 'snapshot.mode': 'no_data' }, { offsets: first.offsets })
    expect(idsOf(await second.take(2))).toEqual([1, 3])
  },
)

it.skipIf(!HAS_SERVERS)(
  'deletes of rows from an interrupted snapshot are emitted before the next snapshot',
  async () => {
    await using database = await createDatabase(server, TABLE)
    const { sql, read } = database
    await sql.query('INSERT INTO items SELECT n FROM generate_series(1, 3000) AS n')
    const first = await read()
    expect(idsOf(await first.take(3))).toEqual([1, 2, 3])
    await first.commit()
    await first.stop()
    await sql.query('DELETE FROM items WHERE id < 3')
    await using second = await read({}, { offsets: first.offsets })
    const deletions = await second.take(4)
    expect(deletions.map(({ key }) => key?.value)).toEqual([{ id: 1 }, { id: 1 }, { id: 2 }, { id: 2 }])
    expect(idsOf(await second.take(2_998))[0]).toBe(3)
  },
)

it.skipIf(!HAS_SERVERS)('changes that are older than a snapshot precede it, once, also across restarts', async () => {
  await using database = await createDatabase(
    server,
    'CREATE TABLE items (id integer PRIMARY KEY, price integer); INSERT INTO items VALUES (1, 5)',
  )
  const { sql, read } = database
  await (await streaming(await read())).stop()
  await sql.query('UPDATE items SET price = 6; UPDATE items SET price = 7')
  await sql.query('ALTER TABLE items ALTER price TYPE bigint USING price * 100')
  const prices: string[] = []
  // The first run has no offsets, as after a reset.
  for (let offsets: SourceRun['offsets'] = []; prices.length < 3;) {
    await using run = await read({}, { offsets })
    const [operation, row] = changeOf((await run.take(1))[0] as SourceRecord)
    prices.push(`${operation} ${String(row?.['price'])}`)
    await run.commit()
    offsets = run.offsets
  }
  expect(prices).toEqual(['u 6', 'u 7', 'r 700'])
})

it.skipIf(!HAS_SERVERS)('the position counts the rows of a COPY that share one LSN', async () => {
  await using database = await createDatabase(server, TABLE)
  const { sql, read } = database
  const first = await read()
  await commitUntil(first, () => offsetField(first, 'lsn_commit') !== undefined)
  await sql.query("COPY items (id) FROM PROGRAM 'seq 1000'")
  expect(idsOf(await first.take(400))).toEqual(Array.from({ length: 400 }, (_, at) => at + 1))
  await first.commit()
  await first.stop()
  await sql.query('INSERT INTO items VALUES (1001)')
  await using second = await read({}, { offsets: first.offsets })
  expect(idsOf(await second.take(601))).toEqual(Array.from({ length: 601 }, (_, at) => at + 401))
})

it.skipIf(!HAS_SERVERS)('the rows of a COPY without a key have rising sequences, which a restart keeps', async () => {
  await using database = await createDatabase(server, 'CREATE TABLE items (id integer)')
  const sequencesOf = (records: readonly SourceRecord[]): readonly number[] =>
    records.map(({ value }) => Number(JSON.parse((value.value as { source: { sequence: string } }).source.sequence)[1]))
  const first = await database.read()
  await commitUntil(first, () => offsetField(first, 'lsn_commit') !== undefined)
  await database.sql.query("BEGIN; COPY items FROM PROGRAM 'seq 1000'; INSERT INTO items VALUES (0); COMMIT")
  const committed = sequencesOf(await first.take(400))
  await first.commit()
  const { offsets } = first
  const rest = sequencesOf(await first.take(601))
  await first.stop()
  expect([...committed, ...rest].filter((one, at, all) => one <= (all[at - 1] ?? 0))).toEqual([])
  await using second = await database.read({}, { offsets })
  expect(sequencesOf(await second.take(601))).toEqual(rest)
})

it.skipIf(!HAS_SERVERS)('the position behind a logical message is before the commit that follows it', async () => {
  await using database = await createDatabase(server, TABLE)
  const { sql, read, confirmed } = database
  const first = await read()
  await commitUntil(first, () => offsetField(first, 'lsn_commit') !== undefined)
  await sql.query(
    "BEGIN; INSERT INTO items VALUES (1), (2), (3); SELECT pg_logical_emit_message(false, 'beat', ''); COMMIT",
  )
  const before = await confirmed()
  expect(idsOf((await first.take(2)).slice(1))).toEqual([1])
  await first.commit()
  await expect.poll(confirmed).not.toBe(before)
  await first.stop()
  await sql.query('INSERT INTO items VALUES (4)')
  await using second = await read({}, { offsets: first.offsets })
  expect(idsOf(await second.take(3))).toEqual([2, 3, 4])
})

it.skipIf(!HAS_SERVERS)('the position continues from an offset of Debezium', async () => {
  await using database = await createDatabase(server, TABLE)
  const { sql, read } = database
  const first = await read()
  await commitUntil(first, () => offsetField(first, 'lsn_commit') !== undefined)
  await sql.query('INSERT INTO items SELECT n FROM generate_series(1, 3) AS n')
  await first.take(2)
  await first.commit()
  await first.stop()
  const own = first.offsets.find(({ sourceOffset }) => 'lsn' in sourceOffset)?.sourceOffset ?? {}
  const { system_id: _, timeline: __, ...theirs } = own
  const offsets = [{ sourcePartition: { server: 't' }, sourceOffset: { ...theirs, messageType: 'INSERT' } }]
  await using second = await read({}, { offsets })
  expect(idsOf(await second.take(1))).toEqual([3])
})

it.skipIf(!HAS_SERVERS)('the position moves with the log while the tables that are read do not change', async () => {
  await using database = await createDatabase(server, `${TABLE}; CREATE TABLE others (id integer, note text)`)
  const { sql, read } = database
  await using run = await read({ 'table.include.list': 'public.items' })
  await commitUntil(run, async () => (await database.confirmed()) !== undefined)
  await sql.query("INSERT INTO others SELECT n, repeat('x', 1000) FROM generate_series(1, 10000) AS n")
  const { rows } = await sql.query<{ lsn: string }>('SELECT pg_current_wal_lsn() AS lsn')
  const isPast = async (): Promise<boolean> => {
    const answer = await sql.query<{ past: boolean }>(
      'SELECT confirmed_flush_lsn >= $1::pg_lsn AS past FROM pg_replication_slots WHERE slot_name = $2',
      [rows[0]?.lsn, database.properties['slot.name']],
    )
    return answer.rows[0]?.past === true
  }
  await commitUntil(run, isPast)
  expect(await isPast()).toBe(true)
})

it.skipIf(!HAS_SERVERS)(
  'the position stays where it is until the snapshot is committed; changes during the snapshot come after it',
  async () => {
    await using database = await createDatabase(
      server,
      `${TABLE}; INSERT INTO items SELECT n, repeat('x', 2000) FROM generate_series(1, 5000) AS n`,
    )
    const { sql, read } = database
    await using run = await read()
    const rows = new Map<unknown, unknown>()
    const take = async (count: number): Promise<void> => {
      for (const record of await run.take(count)) {
        const [operation, row] = changeOf(record)
        if (operation === 'd') rows.delete(row?.['id'])
        else if (row !== null) rows.set(row['id'], row['note'])
      }
    }
    await take(1)
    const start = await database.confirmed()
    await sql.query("UPDATE items SET note = 'new' WHERE id = 5; DELETE FROM items WHERE id = 6")
    await take(4999)
    expect(rows.get(6)).toHaveLength(2000)
    expect(await database.confirmed()).toBe(start)
    await take(3)
    expect(rows.get(5)).toBe('new')
    expect(rows.has(6)).toBe(false)
    expect(rows.size).toBe(4999)
    await commitUntil(run, async () => (await database.confirmed()) !== start)
  },
)

it.skipIf(!HAS_SERVERS)(
  'the position is refused when changes after it are missing, unless a new snapshot is allowed',
  async () => {
    await using database = await createDatabase(server, `${TABLE}; INSERT INTO items VALUES (1)`)
    const { sql, read, properties } = database
    const first = await read()
    await first.take(1)
    await first.commit()
    await first.stop()
    const { offsets } = first
    const slot = properties['slot.name']
    await expect
      .poll(() => sql.query('SELECT pg_drop_replication_slot($1)', [slot]).then(() => 'dropped', String))
      .toBe('dropped')
    await sql.query('INSERT INTO items VALUES (2)')
    const outcome = async (changed = offsets): Promise<string> => {
      const run = await read({ 'snapshot.mode': 'initial' }, { offsets: changed })
      const message = await run.take(1).then(() => 'records', String)
      await run.stop().catch(() => undefined)
      return message
    }
    expect(await outcome()).toContain('its replication slot no longer exists')
    await sql.query("SELECT pg_create_logical_replication_slot($1, 'pgoutput')", [slot])
    expect(await outcome()).toContain('it was recreated, or another client has consumed it')
    const with_ = (more: object): typeof offsets =>
      offsets.map((entry) => ({ ...entry, sourceOffset: { ...entry.sourceOffset, ...more } }))
    expect(await outcome(with_({ lsn_commit: 2 ** 50 }))).toContain('before the offset')
    expect(await outcome(with_({ system_id: '1' }))).toContain('the offset is from the database system 1')
    await using again = await read({}, { offsets })
    expect((await again.take(2)).map(changeOf)).toMatchObject([
      ['r', { id: 1 }],
      ['r', { id: 2 }],
    ])
  },
)

it.skipIf(!HAS_SERVERS)('the position moves, and new tables are found, after the clock was set back', async () => {
  await using database = await createDatabase(server, TABLE)
  const { sql, read, confirmed } = database
  skipAhead(86_400_000)
  await using run = await read()
  await commitUntil(run, () => run.reports.statuses[0]?.startsWith('reading changes') === true)
  await sql.query('CREATE TABLE early (id integer PRIMARY KEY); INSERT INTO early VALUES (1)')
  await run.take(1)
  skipAhead(-86_400_000)
  await sql.query('CREATE TABLE late (id integer PRIMARY KEY); INSERT INTO late VALUES (2)')
  expect(idsOf(await run.take(1))).toEqual([2])
  const { rows } = await sql.query<{ lsn: string }>('SELECT pg_current_wal_insert_lsn() AS lsn')
  await sql.query('CREATE SEQUENCE numbers')
  const behind = parseLsn(rows[0]?.lsn ?? '')
  await commitUntil(run, async () => parseLsn((await confirmed()) ?? '') > behind)
})

it.skipIf(!HAS_SERVERS)('the connector names the transaction that a new slot waits for', async () => {
  await using database = await createDatabase(server, `${TABLE}; INSERT INTO items VALUES (1)`)
  const idle = await connectTo(server, database.properties['database.dbname'])
  await idle.query('BEGIN; INSERT INTO items VALUES (2)')
  const { rows } = await idle.query<{ pid: number }>('SELECT pg_backend_pid() AS pid')
  await using run = await database.read()
  await expect.poll(() => run.reports.statuses[0]).toContain(`waiting for the transaction of pid ${rows[0]?.pid} since`)
  await idle.query('COMMIT')
  await idle.end()
  expect(idsOf(await run.take(2))).toEqual([1, 2])
  await run.commit()
  await commitUntil(run, () => run.reports.statuses[0]?.startsWith('reading changes') === true)
})

it.skipIf(!HAS_SERVERS)(
  'the connector waits for a slot that the server still holds for an old connection',
  async () => {
    await using database = await createDatabase(server, TABLE)
    const first = await database.read({ 'snapshot.mode': 'no_data' })
    await commitUntil(first, () => first.reports.statuses[0]?.startsWith('reading changes') === true)
    await using second = await database.read({ 'snapshot.mode': 'no_data' }, { offsets: first.offsets })
    await expect.poll(() => second.reports.statuses[0]).toMatch(/^waiting for the slot: .* is active for PID/)
    await first.stop()
    await database.sql.query('INSERT INTO items VALUES (3)')
    expect(idsOf(await second.take(1))).toEqual([3])
  },
)

it.skipIf(!HAS_SERVERS)('the connector reports when the server has become silent', async () => {
  await using database = await createDatabase(server, TABLE)
  const { sql } = database
  await using run = await database.read({ 'snapshot.mode': 'no_data', 'status.update.interval.ms': '100' })
  await commitUntil(run, () => run.reports.statuses[0]?.startsWith('reading changes') === true)
  const { rows } = await sql.query<{ pid: number }>('SELECT active_pid AS pid FROM pg_replication_slots')
  const pid = rows[0]?.pid
  await runOnServer(sql, `kill -s STOP ${pid}`)
  try {
    await expect.poll(() => run.reports.statuses[0]).toContain('no message from PostgreSQL for')
  } finally {
    await runOnServer(sql, `kill -s CONT ${pid}`)
  }
  await sql.query('INSERT INTO items VALUES (4)')
  expect(idsOf(await run.take(1))).toEqual([4])
})

it.skipIf(!HAS_SERVERS)(
  'the connector ends a snapshot whose slot was lost, names the setting, and does not begin it again',
  async () => {
    await using large = await createDatabase(
      server,
      `${TABLE}; INSERT INTO items SELECT n, repeat('x', 2000) FROM generate_series(1, 6000) AS n`,
    )
    const { sql } = large
    await sql.query("ALTER SYSTEM SET max_slot_wal_keep_size = '64MB'")
    await sql.query('SELECT pg_reload_conf()')
    const warnings: string[] = []
    const run = await large.read({}, { log: (level, event) => void (level === 'warn' && warnings.push(event)) })
    await run.take(1)
    await run.commit()
    const fill = async (segments: number): Promise<void> => {
      for (let at = 0; at < segments; at++) {
        await sql.query("SELECT pg_logical_emit_message(false, 'fill', 'x')")
        await sql.query('SELECT pg_switch_wal()')
      }
    }
    await fill(3)
    while (warnings.length === 0) {
      // Advance the clock and poll, to make the connector check its slot. It checks every two seconds, and only while
      // it is being polled.
      skipAhead(2_000)
      await run.take(100)
    }
    expect(warnings[0]).toContain('max_slot_wal_keep_size')
    await fill(6)
    await sql.query('CHECKPOINT')
    skipAhead(2_000)
    const takeAll = async (): Promise<void> => {
      for (;;) await run.take(1000)
    }
    await expect(takeAll()).rejects.toThrow('Raise max_slot_wal_keep_size')
    await run.stop().catch(() => undefined)
    const again = await large.read({}, { offsets: run.offsets })
    await expect(again.take(1)).rejects.toThrow('Raise max_slot_wal_keep_size')
    await again.stop().catch(() => undefined)
  },
)

it.skipIf(!HAS_SERVERS)('no slot is kept in snapshot-only mode', async () => {
  await using database = await createDatabase(server, `${TABLE}; INSERT INTO items VALUES (1)`)
  await using run = await database.read({ 'snapshot.mode': 'initial_only' })
  expect(idsOf(await run.take(1))).toEqual([1])
  await expect.poll(() => run.reports.statuses[0]).toBe('the snapshot is complete')
  expect(await database.confirmed()).toBeUndefined()
})

it.skipIf(!HAS_SERVERS)(
  'the position waits for a standby and is still right after a failover, but not if the new timeline begins before it',
  async () => {
    await using own = await startServer('postgres')
    await using database = await createDatabase(own, TABLE)
    const { read, properties } = database
    const first = await read()
    await commitUntil(first, () => offsetField(first, 'lsn_commit') !== undefined)
    await database.sql.query('INSERT INTO items VALUES (1)')
    await first.take(1)
    await first.commit()
    await first.stop()
    await runOnServer(database.sql, ': >standby.signal')
    await own.kill()
    await own.start()
    const sql = await connectTo(own, properties['database.dbname'])
    // Put the offset ahead of the standby. This simulates a restarted standby that has not yet replayed all the WAL it
    // sent before.
    const ahead = first.offsets.map((entry) => ({
      ...entry,
      sourceOffset: { ...entry.sourceOffset, lsn_commit: 2 ** 40 },
    }))
    const waiting = await read({}, { offsets: ahead })
    await expect.poll(() => waiting.reports.statuses[0]).toContain('has not reached the offset')
    await waiting.stop()
    await sql.query('SELECT pg_promote()')
    await sql.query('INSERT INTO items VALUES (2)')
    const logged: object[] = []
    const second = await read({}, { offsets: first.offsets, log: (_level, _event, fields) => void logged.push(fields) })
    expect(idsOf(await second.take(1))).toEqual([2])
    expect(logged).toContainEqual({ table: 'public.items', reason: 'the task has started after a failover' })
    await second.commit()
    await second.stop()
    await sql.query('INSERT INTO items VALUES (3)')
    const next = await read({}, { offsets: second.offsets })
    expect(idsOf(await next.take(1))).toEqual([3])
    await next.stop()
    const { rows: now } = await sql.query<{ end: string }>("SELECT pg_current_wal_lsn() - '0/0'::pg_lsn AS end")
    await sql.end()
    const offsets = first.offsets.map((entry) => ({
      ...entry,
      sourceOffset: { ...entry.sourceOffset, lsn_commit: Number(now[0]?.end) },
    }))
    const third = await read({ 'snapshot.mode': 'initial' }, { offsets })
    await expect(third.take(1)).rejects.toThrow('the database was restored to a time before the offset')
    await third.stop().catch(() => undefined)
  },
)

it.skipIf(!HAS_SERVERS)(
  'the position is kept while the database is down: the same task goes on, and repeats nothing',
  async () => {
    await using own = await startServer('postgres')
    const database = await createDatabase(own, TABLE)
    await using run = await database.read({ 'heartbeat.interval.ms': '1' })
    await commitUntil(run, () => run.reports.statuses[0]?.startsWith('reading changes') === true)
    await database.sql.query('INSERT INTO items VALUES (1), (2)')
    const items = async (count: number): Promise<readonly unknown[]> => {
      const ids: unknown[] = []
      while (ids.length < count)
        for (const record of await run.take(1)) if (record.topic === 't.public.items') ids.push(...idsOf([record]))
      return ids
    }
    expect(await items(1)).toEqual([1])
    await own.kill()
    await expect.poll(() => run.reports.statuses[0]).toContain('after an error')
    await own.start()
    const sql = await connectTo(own, database.properties['database.dbname'])
    await sql.query('INSERT INTO items VALUES (3)')
    await sql.end()
    expect(await items(2)).toEqual([2, 3])
  },
)
