import { RESTORE_OFFSET_GAP } from '@millrace/base'
import { expect, it, onTestFinished, vi } from 'vitest'
import { run } from '../command.ts'
import { RARE_POINTS, Site, startLocal, tieringOf, upload, until } from '../restore-site.ts'

it('a rehearsal leaves the bucket to its running owner, also with --force and after a restart', async () => {
  const [site, { directory }] = [new Site(), new Site()]
  const production = await site.withOrders({ properties: RARE_POINTS })
  await production.client.admin.backUpCluster()
  const owners = site.files('owners/*')
  const drill = await startLocal('restore', site.url, '--data', directory, '--rehearse', '--force')
  expect(await drill.client.admin.offsets('orders', 0)).toEqual({ earliest: 0, latest: RESTORE_OFFSET_GAP + 2 })
  await upload(production, 'orders', ['c'])
  await production.client.admin.backUpCluster()
  await drill.stop()

  vi.stubEnv('MILLRACE_REMOTE_LOG_STORAGE_URL', site.url)
  onTestFinished(() => void vi.unstubAllEnvs())
  const { client, stop } = await startLocal('dev', '--data', directory)
  const { key } = await client.admin.backUpCluster()
  expect((await client.admin.verifyBackup()).damage).toEqual([])
  await client.admin.deleteTopic('orders')
  await stop()
  expect([site.files('owners/*'), site.files(key), site.files('restores/*')]).toEqual([owners, [], []])
  expect(tieringOf(production).ownership.state).toBe('owned')
  expect((await production.client.admin.verifyBackup()).damage).toEqual([])
  expect((await run(['restore', site.url, '--data', directory, '--take-over'])).stderr).toContain('has a rehearsal')
})

it('with --take-over, a local cluster becomes the owner of the bucket', async () => {
  const [site, { directory }] = [new Site(), new Site()]
  const lost = await site.withOrders({ properties: RARE_POINTS })
  await lost.stop(1)
  const { client, stop } = await startLocal('restore', site.url, '--data', directory, '--take-over')
  const { key } = await client.admin.backUpCluster()
  await stop()
  expect([site.files('owners/0000000002-*').length, site.files(key).length]).toEqual([1, 1])
  expect((await run(['restore', site.url, '--data', directory])).stderr).toContain('not a rehearsal')
})

it('a local restore rehearses by default, so a stopped cluster keeps its bucket', async () => {
  const [site, { directory }] = [new Site(), new Site()]
  const production = await site.withOrders({ properties: RARE_POINTS })
  await production.client.admin.backUpCluster()
  await production.stop(1)
  const { stop, end } = await startLocal('restore', site.url, '--data', directory)
  await stop()
  expect((await end).stderr).toContain('This is a rehearsal')
  await production.start(1)
  await until(() => tieringOf(production).ownership.state !== 'unconfirmed')
  expect(tieringOf(production).ownership.state).toBe('owned')
})

it('a rehearsal never restores into a running cluster', async () => {
  expect((await run(['restore', new Site().url, '--rehearse'])).stderr).toContain('Add --data')
})
