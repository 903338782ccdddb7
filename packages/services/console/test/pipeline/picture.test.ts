import { expect, test } from 'vitest'
import { parseConnectors } from '../../src/connect/connector-state.ts'
import type { FoundConnector } from '../../src/pages/pipeline/connectors.ts'
import { MAX_BOXES, selectSubgraph, renderPicture } from '../../src/pages/pipeline/picture.ts'
import { headline } from '../../src/pages/pipeline/pipeline-page.ts'
import type { Program } from '../../src/pages/pipeline/program.ts'
import { buildPrograms } from '../../src/pages/pipeline/programs.ts'
import { textOf } from '../pages.ts'
import { shop } from '../shop.ts'
import { group, snapshot, topic } from '../snapshot.ts'
import { allConnectors, TOPOLOGIES, withPipeline } from './shop-connectors.ts'

const SHOP = withPipeline(shop(0))
const cluster = {
  group: null,
  address: { url: new URL('http://connect-1:8083'), host: null },
  connectors: [],
}
const CONNECTORS: readonly FoundConnector[] = parseConnectors(allConnectors()).map((connector) => ({
  cluster,
  connector,
}))

function program(name: string, change: Partial<Program> = {}): Program {
  return {
    id: name,
    name,
    kind: 'readers',
    tone: '',
    tasks: '1 member',
    about: 'program',
    address: '/',
    reads: [],
    writes: [],
    behindMs: null,
    ...change,
  }
}

test('connectors, applications and groups become programs with their topics', () => {
  const found = new Map(
    buildPrograms(SHOP, CONNECTORS, new Map(Object.entries(TOPOLOGIES))).map((program) => [program.name, program]),
  )
  expect(found.get('search-index')).toMatchObject({ kind: 'sink', tone: 'err', tasks: '1 of 3 tasks failed' })
  expect(found.get('archive')).toMatchObject({ tone: 'warn', tasks: '1 of 4 tasks paused', behindMs: 5_000 })
  expect(found.get('shop-db')).toMatchObject({ kind: 'source', about: 'PostgreSQL, shop', tasks: '1 task' })
  expect(found.get('fraud')).toMatchObject({ kind: 'application', writes: ['fraud-alerts'], tasks: '6 workers' })
  expect(found.get('support-desk')).toMatchObject({ kind: 'readers', reads: ['fraud-alerts'] })
  // A sink's consumer group is not listed as a separate program.
  expect(found.has('connect-archive')).toBe(false)
})

test('an application of Kafka Streams is known by its internal topics, which are not shown', () => {
  const own = ['app-store-changelog', 'app-by-user-repartition']
  const state = snapshot({
    topics: ['orders', ...own].map((name) => topic(name)),
    groups: [group('app', { topics: ['orders', ...own] }), group('ap', { topics: ['orders'] })],
  })
  expect(buildPrograms(state, [], new Map())).toMatchObject([
    { name: 'app', kind: 'application', reads: ['orders'] },
    { name: 'ap', kind: 'readers' },
  ])
})

test('topics that a person may not see are left out', () => {
  const hidden = { ...SHOP, topics: new Map([...SHOP.topics].filter(([name]) => name !== 'page-views')) }
  const archive = buildPrograms(hidden, CONNECTORS, new Map()).find(({ name }) => name === 'archive')
  expect(archive?.reads).toEqual(['warehouse.shipments'])
})

test('the sentence says what has failed, and whether all else works', () => {
  const fails = { kind: 'sink', tone: 'err', tasks: '1 of 3 tasks failed' } as const
  expect(headline([])).toBe('There are no connectors or streams applications.')
  expect(headline([program('a', { kind: 'sink' })])).toBe('Healthy: 1 connector.')
  const rests = [program('a', { kind: 'sink', tone: 'warn' }), program('b', { kind: 'application' })]
  expect(headline(rests)).toBe('Nothing has failed: 1 connector, 1 streams application. 1 is not fully running.')
  expect(headline([program('a', { ...fails, behindMs: 720_000 })])).toBe(
    'a is 12 min behind: 1 of 3 tasks failed. Nothing else has failed.',
  )
  expect(headline([program('a', fails), program('b', { tone: 'err' })])).toBe('a: 1 of 3 tasks failed.')
  expect(headline([program('a', fails), program('b', fails)])).toBe('2 of 2 have failed: a and b.')
})

test('a large pipeline shows only the paths that lead to failures', () => {
  const many = Array.from({ length: 400 }, (_, at) => program(`source-${at}`, { kind: 'source', writes: [`t${at}`] }))
  const failed = program('sink', { kind: 'sink', tone: 'err', reads: ['t7', 't9'] })
  const { programs, left } = selectSubgraph([failed, ...many])
  expect([left, programs.map(({ name }) => name)]).toEqual(['healthy', ['sink', 'source-7', 'source-9']])
  const readers = Array.from({ length: 400 }, (_, at) => program(`reader-${at}`, { reads: ['t7'] }))
  expect(selectSubgraph([failed, ...readers]).left).toBe('readers')
  expect(selectSubgraph(many)).toMatchObject({ left: 'most', programs: { length: MAX_BOXES / 2 } })
})

test('the picture has a link for each box, long names are cut in the middle, and names with markup stay text', () => {
  const long = 'orders.of.a.very.long.name.2026'
  const reader = program('<b>app</b>', { reads: [long], address: '/groups/app' })
  const main = renderPicture([reader], snapshot({ topics: [topic(long)] }))
  const { text } = main
  expect(text).toContain(`<a href="/topics/${long}"`)
  expect(text).toContain('>orders.of.….name.2026</text')
  expect(text).toContain('&lt;b&gt;app&lt;/b&gt;')
  expect(text).not.toContain('<b>')
  expect(textOf({ main })).toMatch(/^Sources Topics Sinks/)
})

test('a pipeline that is too tangled has a note instead of a picture', () => {
  const programs = Array.from({ length: 150 }, (_, at) =>
    program(`p${at}`, {
      reads: [0, 1, 2, 3].map((step) => `t${(at * 7 + step * 31) % 150}`),
      writes: [`t${at}`, `t${(at * 13) % 150}`],
    }),
  )
  expect(textOf({ main: renderPicture(programs, snapshot()) })).toContain('The graph has too many edges to draw')
})

test('every edge begins and ends at the border of a box', () => {
  const { text } = renderPicture(buildPrograms(SHOP, CONNECTORS, new Map(Object.entries(TOPOLOGIES))), SHOP)
  const rects = text.matchAll(/<rect\s+rx="\d+"\s+x="(\d+)"\s+y="(\d+)"\s+width="(\d+)"\s+height="(\d+)"/g)
  const boxes = Array.from(rects, (rect) => rect.slice(1).map(Number) as [number, number, number, number])
  const edges = [...text.matchAll(/ d="M(\d+) (\d+)([^"]*)"/g)]
  expect(edges.length).toBeGreaterThan(10)
  for (const [, startX, startY, rest = ''] of edges) {
    const endX = /(\d+)(?: \d+)?$/.exec(rest)?.[1]
    const endY = / (\d+)[H\d]*$/.exec(rest)?.[1] ?? startY
    expect(boxes.map(([x, y, width, height]) => `${x + width} ${y + height / 2}`)).toContain(`${startX} ${startY}`)
    expect(boxes.map(([x, y, , height]) => `${x} ${y + height / 2}`)).toContain(`${endX} ${endY}`)
  }
})
