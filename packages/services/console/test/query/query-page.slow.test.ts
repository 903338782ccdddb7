import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import type { PageRequest, PageView } from '../../src/pages/page.ts'
import { queryPage, queryRowsPage, startQuery } from '../../src/pages/query/query-page.ts'
import { Visitor } from '../../src/visitors/visitor.ts'
import { requestFor, textOf } from '../pages.ts'
import { HAS_LIBREOFFICE, openSpreadsheet } from './libreoffice.ts'
import { partition, snapshot, topic } from '../snapshot.ts'

type Fields = Readonly<Record<string, string>>

let cluster: TestCluster
let visitor: Visitor

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1 })
  visitor = new Visitor({ name: null, client: cluster.client, mayChange: false })
  await cluster.client.admin.createTopic({ name: 'orders' })
  await cluster.client.producer().sendAll(
    Array.from({ length: 30 }, (_, at) => ({
      topic: 'orders',
      value: JSON.stringify({ country: at % 3 === 0 ? 'FR' : 'DE', total: at, note: '<b>, "x"' }),
      timestamp: Date.now() - (at < 10 ? 7_200_000 : 0),
    })),
  )
})
afterAll(() => cluster.close())

function requestOf(query: Fields, of = visitor, bytes = 3_000): PageRequest {
  const orders = topic('orders', { partitions: [partition(0, { startOffset: 0, endOffset: 30, bytes })] })
  return requestFor(snapshot({ topics: [orders] }), { query, visitor: of })
}

/** Runs a statement as the form does, and returns the address of its result. */
async function run(sql: string, bytes?: number, settings: Fields = {}): Promise<Fields> {
  const { to } = await startQuery.make({ ...requestOf({}, visitor, bytes), form: { sql, ...settings } })
  return Object.fromEntries(new URL(to, 'http://console').searchParams)
}

function resultOf(query: Fields): Promise<PageView> {
  return vi.waitFor(async () => {
    const page = await queryPage.show(requestOf(query))
    expect((page.data as { readonly isRunning: boolean }).isRunning).toBe(false)
    return page
  }, 60_000)
}

const BY_COUNTRY = "select value->>'country' as country, count(*) as orders from orders group by 1 order by 1"

describe('the page of queries', () => {
  it('keeps refreshing while the user is editing the form', async () => {
    expect((await queryPage.show(requestOf({}))).main.text).toContain('action="/query" data-changes-nothing>')
  })

  it('says what a statement would read, and does not run it when it is opened', async () => {
    const page = textOf(await queryPage.show(requestOf({ sql: BY_COUNTRY })))
    expect(page).toContain('Will read all 30 records of orders, 3 kB.')
    expect(page).toContain('value-&gt;&gt;&#39;country&#39; text')
    expect(page).not.toContain('2 rows')
  })

  it('shows the rows, from which records they come, and gives them as files', async () => {
    const query = await run(BY_COUNTRY)
    expect(textOf(await resultOf(query))).toMatch(
      /2 rows from 30 of 30 records of orders, .* country orders DE 20 FR 10/,
    )
    const file = async (as: string) => (await queryRowsPage.show(requestOf({ ...query, as }))).file
    expect((await file('csv'))?.content).toBe('country,orders\nDE,20\nFR,10\n')
    expect(JSON.parse(String((await file('json'))?.content))).toEqual([
      { country: 'DE', orders: 20 },
      { country: 'FR', orders: 10 },
    ])
  })

  it('reads only the chosen range', async () => {
    expect(textOf(await queryPage.show(requestOf({ sql: BY_COUNTRY, since: '1h' })))).toContain('20 of the 30 records')
    const page = await resultOf(await run(BY_COUNTRY, undefined, { since: '1h' }))
    expect(textOf(page)).toMatch(/from 20 of 30 records of orders, .* DE 14 FR 6/)
  })

  it('names a file after the rows that it has, if the result has more', async () => {
    const query = await run('select a.offset from orders a, orders b, orders c')
    await resultOf(query)
    expect((await queryRowsPage.show(requestOf(query))).file?.name).toBe('only-first-10000-rows.csv')
  })

  it.skipIf(!HAS_LIBREOFFICE)(
    'gives a spreadsheet in which text stays text, and numbers keep their digits',
    async () => {
      const cells =
        "'00123', '1E5', 'Zoë', '=1+1', 9007199254740993, 4111111111111110, 10.1 + 20.2, null, '_x0041_ <&>' || char(1)"
      const query = await run(`values (${cells})`)
      await resultOf(query)
      const { file } = await queryRowsPage.show(requestOf({ ...query, as: 'xlsx' }))
      const [, row] = await openSpreadsheet(file?.content ?? '')
      expect(row).toBe('"00123","1E5","Zoë","=1+1","9007199254740993","4111111111111110",30.3,,"_x0041_ <&>␁"')
    },
  )

  it('says what may be wrong with a result', async () => {
    const page = await resultOf(await run("select count(*) from orders where value->>'country' > 5"))
    expect(textOf(page)).toContain('is not a number, so it is neither less nor greater than 5.')
    expect(page.data).toMatchObject({ notes: [{ kind: 'inexact' }] })
  })

  it('hides results from other users', async () => {
    const query = await run(BY_COUNTRY)
    await resultOf(query)
    const other = new Visitor({ name: 'ann', client: cluster.client, mayChange: true })
    expect(textOf(await queryPage.show(requestOf(query, other)))).toContain('This result has expired.')
  })

  it('says in words what is wrong with a statement', async () => {
    const page = textOf(await resultOf(await run('select country from orders')))
    expect(page).toMatch(/no such column: country .* A field of the value is/)
    expect(textOf(await queryPage.show(requestOf({ sql: 'select * from oders' })))).toContain(
      'There is no topic oders.',
    )
  })

  it('refuses a statement whose result could not be opened', async () => {
    await expect(run(`select '${'x'.repeat(5_000)}'`)).rejects.toThrow('more than 5000 characters')
    await expect(run(`select '${'値'.repeat(2_000)}'`)).rejects.toThrow('too long for the URL of its result')
  })

  it('does not run what would read more than is allowed', async () => {
    const page = textOf(await resultOf(await run('select * from orders', 5e9)))
    expect(page).toContain('Not run: it would read 5 GB, and 1 GB are allowed.')
  })
})
