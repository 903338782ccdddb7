// Tests how `cluster restart` fails and resumes, on real processes.
import { expect, it, onTestFinished } from 'vitest'
import { type Address, formatAddress } from '@millrace/base'
import { Site } from '../../src/features/manual/site.ts'

it('stops at a node that does not restart or return, and resumes there', async () => {
  const site = await Site.open({ later: 1, cut: false })
  onTestFinished(() => site.close())
  // Clients cannot connect to a controller-only node, so a broker has to relay the command's requests.
  site.set(4, 'process.roles', 'controller')
  for (const key of ['listeners', 'advertised.listeners'])
    site.set(4, key, `CONTROLLER://127.0.0.1:${site.node(4).peerPort}`)
  site.node(4).launch()
  await expect
    .poll(() => site.run('controllers', 'millrace quorum add-controller 4'), { timeout: 60_000, interval: 1_000 })
    .toContain('a voter')
  await site.client.admin.createTopic({ name: 'orders', partitions: 4, replicationFactor: 3 })
  const { leaderId } = await site.client.admin.quorum.describe()
  const [first, second, third] = [1, 2, 3, 4].filter((id) => id !== leaderId)
  const asked: number[] = []
  const restart = (broken?: number) => async (id: number) => {
    asked.push(id)
    if (site.node(id).running) await site.stop(id)
    if (id !== broken) site.node(id).launch()
  }

  await expect(site.runRestart(() => Promise.resolve(), '--timeout 5s')).rejects.toThrow('old process is still running')
  await expect(site.runRestart(restart(second), '--timeout 30s')).rejects.toThrow(`restart of node ${second} failed`)
  expect(asked.splice(0)).toEqual([first, second])
  expect(await site.runRestart(restart())).toContain(`Skipped node ${first}: already restarted.`)
  expect(asked.splice(0)).toEqual([second, third, leaderId])
  await expect(site.runRestart(restart(), '--to-version 99')).rejects.toThrow('not 99')
  expect(asked).toHaveLength(1)
})

it('checks all nodes before it stops one, and resumes if its only bootstrap server is down', async () => {
  const site = await Site.open({ later: 0, cut: false })
  onTestFinished(() => site.close())
  const { brokers } = await site.client.admin.describeCluster()
  const bootstrap = `-b ${formatAddress(brokers.find(({ id }) => id === 1) as Address)}`
  const asked: number[] = []
  const restart = (broken?: number) => async (id: number) => {
    asked.push(id)
    if (site.node(id).running) await site.stop(id)
    if (id !== broken) site.node(id).launch()
  }

  await expect(site.runRestart(restart(), `${bootstrap} --check 'test {id} != 3'`)).rejects.toThrow(
    'No node was stopped',
  )
  expect(asked).toEqual([])
  await expect(site.runRestart(restart(1), `${bootstrap} --timeout 20s`)).rejects.toThrow('restart of node 1 failed')
  asked.length = 0
  expect(await site.runRestart(restart(), `${bootstrap} --check true`)).toContain('Restarted')
  expect(asked[0]).toBe(1)
})
