import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createClient } from '@millrace/client'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { RideCompany } from '../src/company.ts'
import { Tally } from '../src/tally.ts'

/** Runs a test against a small ride company, and rejects if any of its services fails. */
async function withCompany(cluster: TestCluster, use: (company: RideCompany) => Promise<void>): Promise<void> {
  const stateDir = await mkdtemp(join(tmpdir(), 'millrace-company-'))
  const company = await RideCompany.start({ ...cluster.connection, drivers: 100, seed: 1, stateDir })
  try {
    await Promise.race([company.failed, use(company)])
  } finally {
    await company.close({ deletesTopics: true })
    await rm(stateDir, { recursive: true })
  }
}

it('every group reads every position, and the company leaves nothing in the cluster', async () => {
  await using cluster = await createTestCluster({ timeoutMs: 60_000 })
  await withCompany(cluster, async (company) => {
    await expect.poll(async () => (await company.summary()).rides.latest).toMatch(/Street and .* Avenue →/)
    await expect(RideCompany.start({ ...cluster.connection, drivers: 1, seed: 1, stateDir: '' })).rejects.toThrow(
      /already has what the demo would create: .*topic city\.positions/,
    )
    const totals = await company.finish()
    const { acknowledged } = totals.positions
    const all = { read: acknowledged, repeated: 0, lost: 0 }
    expect(acknowledged).toBeGreaterThan(0)
    expect(totals).toMatchObject({ isComplete: true, read: { dispatch: all, arrival: all, surge: all } })
    expect(totals.rides).toMatchObject({ unanswered: 0, repeatedAnswers: 0 })
  })
  await using client = createClient(cluster.connection)
  expect((await client.admin.listTopics()).filter(({ internal }) => !internal).map(({ name }) => name)).toEqual([])
  expect(await client.admin.groups.list()).toEqual([])
})

it('a group that has missed a position has read fewer than were sent, also if it has read others twice', () => {
  const tally = new Tally()
  for (const number of [5, 6, 8, 8, 6, 9])
    tally.add({ driver: 'driver-1', number, at: { x: 0, y: 0 }, district: 'south', trip: null })
  expect(tally).toMatchObject({ read: 4, repeated: 2 })
})
