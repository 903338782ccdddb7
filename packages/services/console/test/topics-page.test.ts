import { describe, expect, it } from 'vitest'
import { topicsPage } from '../src/pages/topics/topics-page.ts'
import type { PageRequest } from '../src/pages/page.ts'
import { requestFor } from './pages.ts'
import { shop } from './shop.ts'
import { snapshot, topic } from './snapshot.ts'

async function show(
  of = shop(30),
  query: PageRequest['query'] = {},
): Promise<{ text: string; names: readonly string[] }> {
  const { main, data } = await topicsPage.show(requestFor(of, { query }))
  return { text: main.text, names: (data as { topics: { name: string }[] }).topics.map(({ name }) => name) }
}

describe('the list of topics', () => {
  it('begins with those at risk, then the largest', async () => {
    const { text, names } = await show()
    expect(text).toContain('2 of 33 topics are at risk.')
    expect(names.slice(0, 3)).toEqual(['page-views', 'promo-codes', 'orders'])
  })

  it('says that there are none', async () =>
    expect((await show(snapshot())).text).toContain('There are no topics yet.'))

  it.each([
    ['ORD', ['orders']],
    ['seller.*09.stock', ['seller.10009.stock']],
    ['*-*', ['page-views', 'promo-codes']],
    ['orders*orders', []],
  ])('finds %s', async (q, found) => expect((await show(shop(20), { q })).names).toEqual(found))

  it('matches globs like the equivalent regular expression', async () => {
    const names = ['', 'a', 'ab', 'aba', 'abab', 'bab', 'aabb'].map((name) => `x${name}`)
    const topics = snapshot({ topics: names.map((name) => topic(name)) })
    for (const q of ['*', 'x*', '*a*', 'x*b', 'xa*a', '*ab*ab', 'x*a*b*b', 'xab*b', '**', '*x']) {
      const pattern = new RegExp(`^${q.replaceAll('*', '.*')}$`)
      expect((await show(topics, { q, sort: 'name' })).names).toEqual(names.filter((name) => pattern.test(name)).sort())
    }
  })

  it('shows a hundred rows, and more when asked', async () => {
    expect((await show(shop(500))).names).toHaveLength(100)
    expect((await show(shop(500), { rows: '200' })).names).toHaveLength(200)
    expect((await show(shop(5_000), { rows: '1e9' })).names).toHaveLength(2_000)
  })
})
