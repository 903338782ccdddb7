import { expect, it } from 'vitest'
import { RARE_POINTS, register, Site } from '../restore-site.ts'

it.each([false, true])(
  'a registry that is newer than the restore point repeats no ID (read before the restore: %s)',
  async (isRead) => {
    const site = new Site()
    const options = { properties: RARE_POINTS, registry: true }
    let cluster = await site.cluster(options)
    const { takenAt: at } = await cluster.client.admin.backUpCluster()
    expect(cluster.node(1).broker?.context.image.topicByName('_schemas')).toBeNull()
    const ids = [await register(cluster, 'a', 'string')]
    for (const type of ['int', 'long']) {
      cluster.kill(1)
      cluster = await site.cluster(options)
      if (isRead) await fetch(`${cluster.registry}/subjects`)
      await cluster.client.admin.restoreCluster(site.url, { at })
      ids.push(await register(cluster, 'a', type))
    }
    expect(ids).toEqual([1, 1_000_001, 2_000_001])
  },
)
