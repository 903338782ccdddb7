// Follows docs/operate/erasure.md, and then searches all files.
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { type Disk, parseProperties } from '@millrace/base'
import { NonRetriableError, text } from '@millrace/client'
import { codec, inflate, recordsSection, splitBatches } from '@millrace/records'
import { streams } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, onTestFinished, test } from 'vitest'
import { Site, valuesOf } from '../restore-site.ts'

const GUIDE = readFileSync(new URL('../../../../docs/operate/erasure.md', import.meta.url), 'utf8')
const SETTINGS = parseProperties(/```properties\n([^`]*)/.exec(GUIDE)?.[1] ?? '').map(({ key, value }) => [key, value])
const [ERASED, KEPT] = ['Ada Lovelace', 'Grace Hopper']
const DAY = '86400000'
const EXPIRING = { partitions: 1, configs: { 'retention.ms': DAY, 'segment.ms': DAY } }
const WAIT = { timeout: 40_000, interval: 200 }

/** Dead letters are compressed, so the batches of segments and packs are searched too. */
function contains(path: string, bytes: Buffer, name: string): boolean {
  const batches = /(\d{20}\.log|\.pack)$/.test(path) ? splitBatches(bytes) : []
  const records = batches.map((batch) =>
    Buffer.from(inflate(codec(batch, 0) ?? 'none', recordsSection(batch, 0), 1 << 20)),
  )
  return [bytes, ...records].some((content) => content.includes(name))
}

async function searchDisk(disk: Disk, directory: string, name: string): Promise<string[]> {
  const found: string[] = []
  for (const entry of await promisify(disk.list.bind(disk))(directory)) {
    const path = `${directory}/${entry.name}`
    if (entry.kind === 'directory') found.push(...(await searchDisk(disk, path, name)))
    else {
      const [file, bytes] = [disk.openBlocking(path, 'read'), Buffer.alloc(entry.size)]
      file.readBlocking(0, bytes)
      file.close(() => undefined)
      if (contains(path, bytes, name)) found.push(path)
    }
  }
  return found
}

function searchFiles(directory: string, name: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .flatMap((entry) => (entry.isFile() ? join(entry.parentPath, entry.name) : []))
    .filter((path) => contains(path, readFileSync(path), name))
}

/** Lets days pass until the search finds nothing, but no more than the guide allows. */
async function goneWithin(cluster: TestCluster, days: number, search: () => Promise<string[]> | string[]) {
  for (let day = 0; day < days; day++) await cluster.advance('1d')
  await expect.poll(() => cluster.advance('2m').then(search), WAIT).toEqual([])
}

test('no file has the erased person after the deadlines, and the others remain', { timeout: 180_000 }, async () => {
  const site = new Site()
  const stateDir = mkdtempSync(join(tmpdir(), 'millrace-erasure-'))
  onTestFinished(() => rmSync(stateDir, { recursive: true, force: true }))
  const topics = { people: { partitions: 1, configs: { 'cleanup.policy': 'compact' } }, dead: EXPIRING }
  const properties = { ...Object.fromEntries(SETTINGS), 'backup.interval.ms': '200', 'backup.retention.ms': DAY }
  const cluster = await site.cluster({ topics, properties })
  const onBroker = () => searchDisk(cluster.disk(1), '/data', ERASED)
  const app = streams('directory')
  app.table('people', { value: text })
  const runUntil = async (key: string, value: string | undefined): Promise<void> => {
    await using worker = await app.run({ ...cluster.connection, stateDir })
    await expect.poll(async () => (await worker.store('people').get(key)) ?? undefined, WAIT).toBe(value)
  }

  const others = Array.from({ length: 200 }, (_, at) => ({ key: `other-${at}`, value: KEPT }))
  await cluster.send('people', [{ key: '1', value: ERASED }, ...others])
  const consumer = cluster.client.consumer({
    group: 'mail',
    topics: ['people'],
    from: 'earliest',
    value: text,
    until: 'end',
  })
  await consumer.run({ deadLetter: 'dead' }, ({ value }) => {
    if (value === ERASED) throw new NonRetriableError('no address')
  })
  await runUntil('1', ERASED)
  await expect
    .poll(async () => (await onBroker()).toSorted().join(), WAIT)
    .toMatch(/dead-0.*changelog-0.*journal.*people-0/)
  for (const directory of [site.directory, stateDir])
    await expect.poll(() => searchFiles(directory, ERASED), WAIT).not.toEqual([])

  await cluster.client.producer().send({ topic: 'people', key: '1', value: null })
  await runUntil('1', undefined)
  await goneWithin(cluster, 2, onBroker)
  rmSync(stateDir, { recursive: true })
  await runUntil('other-0', KEPT)
  expect(searchFiles(stateDir, ERASED)).toEqual([])

  const packs = site.files('**/*.pack')
  await cluster.advance('7d')
  await expect.poll(() => searchFiles(site.directory, KEPT).some((path) => !packs.includes(path)), WAIT).toBe(true)
  await goneWithin(cluster, 1, () => searchFiles(site.directory, ERASED))
  await cluster.close()
  const restored = await site.cluster()
  await site.report(restored)
  expect((await valuesOf(restored, 'people')).filter((value) => value !== null)).toEqual(others.map(() => KEPT))
})

test('an expired record leaves the journal of an idle broker', async () => {
  const cluster = await new Site().cluster({ topics: { visits: { ...EXPIRING, records: [{ value: ERASED }] } } })
  const search = () => searchDisk(cluster.disk(1), '/data', ERASED)
  expect((await search()).join()).toContain('journal')
  await goneWithin(cluster, 2, search)
})
