import type { Draw } from '@millrace/base'
import { expect, test } from 'vitest'
import { MemoryTopic } from '../../src/topic/memory-log.ts'
import type { OpenRegistryLog } from '../../src/topic/registry-log.ts'
import { eachDrawn } from '../languages/drawn.ts'
import { record, TestRegistry } from '../rest/registry.ts'

const SUBJECTS = ['a', 'b', ':.x:a']

type Sent = readonly [request: string, body?: object]

/** Generates a sequence of related random requests. */
function requests(draw: Draw): readonly Sent[] {
  const subject = draw.pick(SUBJECTS)
  const deleted = draw.pick([
    `/subjects/${subject}`,
    `/subjects/${subject}/versions/${draw.pick(['latest', '1', '2'])}`,
  ])
  const schema = { schema: JSON.stringify(record(draw.pick(['A', 'B']), ...draw.subset(['x', 'y', 'z'], 50))) }
  const ids = { id: draw.between(1, 9), version: draw.between(1, 4) }
  const references = draw.chance(40) ? { references: [{ name: 'R', subject: draw.pick(['a', 'b']), version: -1 }] } : {}
  const mode = (name: string): Sent => [`PUT /mode/${subject}?force=true`, { mode: name }]
  const register = (further: object): Sent => [`POST /subjects/${subject}/versions`, { ...schema, ...further }]
  return draw.pick<readonly Sent[]>([
    [register(references)],
    [register({})],
    [register({ metadata: { properties: { owner: draw.pick(['ada', 'bob']) } } })],
    [[`POST /subjects/:.::.:${subject}/versions`, schema]],
    [mode('IMPORT'), register(ids), mode('READWRITE')],
    [[`DELETE ${deleted}`]],
    [[`DELETE ${deleted}`], [`DELETE ${deleted}?permanent=true`]],
    [[`PUT /config/${subject}`, { compatibility: draw.pick(['NONE', 'FULL', 'BACKWARD']) }]],
    [[`DELETE /config/${subject}`]],
    [[`DELETE /mode/${subject}`]],
    [['DELETE /contexts/.x']],
    [['DELETE /subjects/:.x:a'], ['DELETE /subjects/:.x:a?permanent=true'], ['DELETE /contexts/.x']],
  ])
}

/** Everything that a registry reports about its state. */
async function dumpState(registry: TestRegistry): Promise<unknown> {
  const paths = ['/schemas?subjectPrefix=:*:&deleted=true', '/subjects?deletedOnly=true', '/contexts']
  for (const subject of SUBJECTS) paths.push(`/config/${subject}`, `/mode/${subject}`, `/subjects/${subject}/versions`)
  for (let id = 1; id < 10; id++)
    paths.push(`/schemas/ids/${id}?fetchMaxId=true`, `/schemas/ids/${id}?fetchMaxId=true&subject=:.x:`)
  return Promise.all(paths.map(async (path) => [path, await registry.call(`GET ${path}`)]))
}

/**
 * Wraps a topic so that each change is previewed and rolled back before being written. This tests that a rollback
 * leaves no trace in the state.
 */
function previewed(topic: MemoryTopic): MemoryTopic {
  const open: OpenRegistryLog = async (apply, broken, restarted, preview) => {
    const log = await topic.open(apply, broken, restarted)
    return {
      current: () => log.current(),
      isMirrored: () => log.isMirrored(),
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
      expect(await dumpState(other)).toStrictEqual(await dumpState(registry))
    }
  })
})

interface Listed {
  readonly subject: string
  readonly version: number
  readonly id: number
  readonly schema: string
  readonly deleted?: boolean
  readonly references?: readonly { readonly subject: string; readonly version: number }[]
}

/** Returns a schema's text together with the texts of its references. */
async function meaningOf(registry: TestRegistry, { schema, references = [] }: Listed): Promise<unknown> {
  const used = references.map(async ({ subject, version }) =>
    meaningOf(registry, (await registry.call(`GET /subjects/${subject}/versions/${version}?deleted=true`)) as Listed),
  )
  return [schema, await Promise.all(used)]
}

test('an id keeps its meaning until it is deleted permanently, and a known schema is always found', async () => {
  await eachDrawn('meanings', 6, async (draw) => {
    await using registry = await TestRegistry.start()
    const listed = async (): Promise<readonly Listed[]> =>
      (await registry.call('GET /schemas?deleted=true')) as Listed[]
    let before: ReadonlyMap<number, unknown> = new Map()
    for (let count = 0; count < 60; count++) {
      const sent = requests(draw)
      for (const request of sent) await registry.call(...request)
      const all = await listed()
      const referenceGeneration = await Promise.all(
        all.map(async (entry) => [entry.id, await meaningOf(registry, entry)] as const),
      )
      const now = new Map(referenceGeneration)
      const mayRemove = sent.some(([request]) => /permanent=true|^PUT \/mode/.test(request))
      const kept = [...before].filter(([id]) => now.has(id) || !mayRemove)
      expect(kept.map(([id]) => [id, now.get(id)])).toStrictEqual(kept)
      expect(referenceGeneration.map(([id]) => [id, now.get(id)])).toStrictEqual(referenceGeneration)
      before = now
      const live = all.filter(({ deleted }) => deleted !== true)
      if (live.length === 0) continue
      const { subject, schema, references } = draw.pick(live)
      expect(await registry.register(subject, schema, { references })).toBeTypeOf('number')
      expect(await listed()).toStrictEqual(all)
    }
  })
})
