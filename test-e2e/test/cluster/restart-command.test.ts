// Tests how `cluster restart` fails and resumes, on real processes.
import { expect, it, onTestFinished } from 'vitest'
import { Site } from '../../src/features/manual/site.ts'

it('stops at a node that does not restart or return, and resumes there', async () => {
  const settings = ({ id }: { id: number }): string[] => (id === 4 ? ['process.roles=broker'] : [])
  const site = await Site.open({ nodes: 4, settings, cut: false })
  onTestFinished(() => site.close())
  await site.client.admin.createTopic({ name: 'orders', partitions: 4, replicationFactor: 3 })
  const { leaderId } = await site.client.admin.quorum.describe()
  const [first, second, third] = [1, 2, 3, 4].filter((id) => id !== leaderId)
  const asked: number[] = []
  const restart = (broken?: number) => async (id: number) => {
    asked.push(id)
    if (site.node(id).running) await site.stop(id)
    if (id !== broken) await site.start(id)
  }

  await expect(site.runRestart(() => Promise.resolve(), '--timeout 5s')).rejects.toThrow('old process is still running')
  await expect(site.runRestart(restart(second), '--timeout 30s')).rejects.toThrow(`restart of node ${second} failed`)
  expect(asked.splice(0)).toEqual([first, second])
  expect(await site.runRestart(restart())).toContain(`Skipped node ${first}: already restarted.`)
  expect(asked.splice(0)).toEqual([second, third, leaderId])
  await expect(site.runRestart(restart(), '--to-version 99')).rejects.toThrow('not 99')
  expect(asked).toHaveLength(1)
})
