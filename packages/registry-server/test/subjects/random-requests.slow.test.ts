import type { Draw } from '@millrace/base'
import { expect, test } from 'vitest'
import { MemoryTopic } from '../../src/topic/memory-log.ts'
import type { OpenRegistryLog } from '../../src/topic/registry-log.ts'
import { eachDrawn } from '../languages/drawn.ts'
import { record, TestRegistry } from '../rest/registry.ts'

const SUBJECTS = ['a', 'b', ':.x:a']

type Sent = readonly [request: string, body?: object]

/** Random requests that belong together. */
function requests(draw: Draw): readonly Sent[] {
  const subject = draw.pick(SUBJECTS)
  const deleted = draw.pick([
    `/subjects/${subject}`,
    `/subjects/${subject}/versions/${draw.pick(['latest', '1', '2'])}`,
  ])
  const schema = { schema: JSON.stringify(record(draw.pick(['A', 'B']), ...draw.subset(['x', 'y', 'z'], 50))) }
  const place = { id: draw.between(1, 9), version: draw.between(1, 4) }
  const references = draw.chance(20) ? { references: [{ name: 'R', subject: draw.pick(['a', 'b']), version: -1 }] } : {}
  const mode = (name: string): Sent => [`PUT /mode/${subject}?force=true`, { mode: name }]
  const register = (further: object): Sent => [`POST /subjects/${subject}/versions`, { ...schema, ...further }]
  return draw.pick<readonly Sent[]>([
    [register(references)],
    [register({})],
    [mode('IMPORT'), register(place), mode('READWRITE')],
    [[`DELETE ${deleted}`]],
    [[`DELETE ${deleted}`], [`DELETE ${deleted}?permanent=true`]],
    [[`PUT /config/${subject}`, { compatibility: draw.pick(['NONE', 'FULL', 'BACKWARD']) }]],
    [[`DELETE /config/${subject}`]],
    [[`DELETE /mode/${subject}`]],
    [['DELETE /contexts/.x']],
  ])
}

/** Everything that a registry tells about its state. */
async function told(registry: TestRegistry): Promise<unknown> {
  const paths = ['/schemas?subjectPrefix=:*:&deleted=true', '/subjects?deletedOnly=true', '/contexts']
  for (const subject of SUBJECTS) paths.push(`/config/${subject}`, `/mode/${subject}`, `/subjects/${subject}/versions`)
  for (let id = 1; id < 10; id++)
    paths.push(`/schemas/ids/${id}?fetchMaxId=true`, `/schemas/ids/${id}?fetchMaxId=true&subject=:.x:`)
  return Promise.all(paths.map(async (path) => [path, await registry.call(`GET ${path}`)]))
}

/** Its registry previews each change before it writes it, which must leave no traces. */
function previewed(topic: MemoryTopic): MemoryTopic {
  const open: OpenRegistryLog = async (apply, broken, restarted, preview) => {
    const log = await topic.open(apply, broken, restarted)
    return {
      current: () => log.current(),
      write: (decide) =>
        log.write(() => {
          preview?.(decide().records, 0)?.()
          return decide()
        }),
      close: () => log.close(),
    }
  }
  return Object.assign(Object.create(topic) as MemoryTopic, { open })
}

test('a registry that reads the topic again knows the same, also after compaction', async () => {
  await eachDrawn('replay', 6, async (draw) => {
    const topic = new MemoryTopic()
    await using registry = await TestRegistry.start(previewed(topic))
    for (let round = 0; round < 5; round++) {
      for (let count = 0; count < 12; count++) for (const request of requests(draw)) await registry.call(...request)
      if (draw.chance(50)) topic.compact()
      await using other = await TestRegistry.start(topic)
      expect(await told(other)).toStrictEqual(await told(registry))
    }
  })
})
