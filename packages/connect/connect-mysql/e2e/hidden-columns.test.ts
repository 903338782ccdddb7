import { HAS_SERVERS } from '@millrace/test-servers'
import { expect, it } from 'vitest'
import { valueOf } from '../../cdc/test/records.ts'
import { rowsOf, useDatabase } from './databases.ts'

const database = useDatabase('mariadb')

it.skipIf(!HAS_SERVERS).each(['NO_LOG', 'MINIMAL', 'FULL'])(
  'reads only the user-visible columns, with binlog_row_metadata=%s',
  async (metadata) => {
    await database.run(`SET GLOBAL binlog_row_metadata = ${metadata}`)
    await database.empty('hidden')
    await using run = await database.source('hidden', { 'tombstones.on.delete': 'false' })
    await expect.poll(() => run.reports.statuses[0]).toMatch(/^reading changes/)
    await database.run(
      'CREATE SEQUENCE hidden.numbers',
      'SELECT NEXT VALUE FOR hidden.numbers',
      'CREATE TABLE hidden.hashed (id int PRIMARY KEY, name text, UNIQUE (name))',
      "INSERT INTO hidden.hashed VALUES (1, 'a')",
    )
    expect(rowsOf(await run.take(1))).toEqual([{ id: 1, name: 'a' }])
    await database.run(
      'CREATE TABLE hidden.compressed (id int PRIMARY KEY, short varchar(500) COMPRESSED, plain text COMPRESSED, long_one text COMPRESSED=zlib)',
      "INSERT INTO hidden.compressed VALUES (1, '', 'ä', repeat('ab', 200))",
      'SET column_compression_zlib_wrap = ON',
      "INSERT INTO hidden.compressed VALUES (2, repeat('ä', 200), NULL, repeat('ab', 200))",
    )
    const long = 'ab'.repeat(200)
    expect(rowsOf(await run.take(2))).toEqual([
      { id: 1, short: '', plain: 'ä', long_one: long },
      { id: 2, short: 'ä'.repeat(200), plain: null, long_one: long },
    ])
    await database.run(
      'CREATE TABLE hidden.versioned (id int PRIMARY KEY, a int) WITH SYSTEM VERSIONING',
      'INSERT INTO hidden.versioned VALUES (1, 10)',
      'UPDATE hidden.versioned SET a = 20',
      'DELETE FROM hidden.versioned',
      'ALTER TABLE hidden.hashed ADD more int',
      "INSERT INTO hidden.hashed VALUES (2, 'b', 30)",
    )
    const records = await run.take(4)
    expect(records.map(({ key }) => key?.value)).toEqual([{ id: 1 }, { id: 1 }, { id: 1 }, { id: 2 }])
    expect(records.map((record) => valueOf(record)).map((value) => [value?.op, value?.before, value?.after])).toEqual([
      ['c', null, { id: 1, a: 10 }],
      ['u', { id: 1, a: 10 }, { id: 1, a: 20 }],
      ['d', { id: 1, a: 20 }, null],
      ['c', null, { id: 2, name: 'b', more: 30 }],
    ])
  },
)
