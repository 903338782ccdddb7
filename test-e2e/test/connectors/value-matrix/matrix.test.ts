// Sends each column type's extreme values through each source, converter and sink, on real servers.
// A value must arrive equal, or be refused with its column and the fix.
import { HAS_SERVERS, startServer, type TestServer } from '@millrace/test-servers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { TestBucket } from '../../../../packages/connect/connect-s3/e2e/bucket.ts'
import { startTestRegistry } from '../../../../packages/connect/connect/test/converters/test-registry.ts'
import { CAN_INSTALL, startInstalled } from '../../../src/harness/every-column/installed-server.ts'
import { createConverters } from './converters.ts'
import { createTables, type Database, openDatabase } from './database.ts'
import { checkS3, checkSearch } from './document-sinks.ts'
import { checkCopies, checkCreated } from './jdbc-sinks.ts'
import { mergeEqual, Outcomes } from './samples.ts'
import { Sources } from './sources.ts'
import { checkManual, checkRefusals } from './tables.ts'

/** `heading` names the section of the manual that the server's results must match. */
const SERVERS = [
  { title: 'PostgreSQL 14', name: 'postgres', install: 'postgresql=14', heading: null },
  { title: 'PostgreSQL 18', name: 'postgres', install: 'postgresql=18', heading: 'PostgreSQL' },
  { title: 'MySQL', name: 'mysql', install: null, heading: 'MySQL' },
  { title: 'MariaDB', name: 'mariadb', install: null, heading: 'MariaDB' },
] as const

describe.skipIf(!HAS_SERVERS)('every value arrives equal or is refused', () => {
  const started: AsyncDisposable[] = []
  const keep = <T extends AsyncDisposable>(resource: T): T => {
    started.unshift(resource)
    return resource
  }
  let convert: ReturnType<typeof createConverters>
  let bucket: TestBucket
  let search: TestServer
  let others: Readonly<Record<'postgres' | 'mariadb', Database>>

  beforeAll(async () => {
    const registry = await startTestRegistry()
    keep({ [Symbol.asyncDispose]: () => registry.close() })
    convert = createConverters(registry.url)
    bucket = keep(await TestBucket.start())
    search = keep(await startServer('opensearch'))
    const open = async (name: Database['name']): Promise<Database> =>
      keep(await openDatabase(name, keep(await startServer(name))))
    others = { postgres: await open('postgres'), mariadb: await open('mariadb') }
  })
  afterAll(async () => {
    for (const resource of started) await resource[Symbol.asyncDispose]()
  })

  for (const { title, name, install, heading } of SERVERS)
    it.skipIf(install !== null && !CAN_INSTALL)(`from ${title}`, async () => {
      await using server = await (install === null ? startServer(name) : startInstalled(install))
      await using database = await openDatabase(name, server)
      const cells = await createTables(database)
      const outcomes = new Outcomes()
      const read = mergeEqual(await new Sources(database, cells, outcomes).read())
      const samples = mergeEqual(await convert(read, outcomes))
      await checkCopies(database, samples, outcomes)
      for (const to of [database, name === 'postgres' ? others.mariadb : others.postgres])
        await checkCreated({ from: database, to }, samples, outcomes)
      await checkS3(bucket, samples, outcomes)
      await checkSearch(search, samples, outcomes)
      process.stdout.write(
        `${title}: ${cells.length} values, equal on ${outcomes.equal} routes, refused on ${outcomes.refusals.length}\n`,
      )
      expect([...outcomes.faults]).toEqual([])
      checkRefusals(title, outcomes)
      if (heading !== null) checkManual(heading, read, outcomes)
    })
})
