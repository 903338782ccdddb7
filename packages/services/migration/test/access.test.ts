import { ErrorCode } from '@millrace/base'
import { type Client, KafkaError, type QuotaChange } from '@millrace/client'
import { expect, test } from 'vitest'
import { copyAccess, type SeenAccess } from '../src/follow/access.ts'

/** A fake cluster with ACLs and a rate quota per user. It rejects quotas for the user `nobody`. */
class Site {
  acls: readonly string[] = []
  readonly rates = new Map<string, number>()
  private seen: SeenAccess | undefined
  readonly admin = {
    acls: {
      list: async () => this.acls,
      create: async (all: string[]) => void (this.acls = [...this.acls, ...all]),
      delete: async (all: string[]) => void (this.acls = this.acls.filter((acl) => !all.includes(acl))),
    },
    quotas: {
      list: async () => [...this.rates].map(([user, rate]) => ({ entity: { user }, quotas: { rate } })),
      alter: async (all: readonly QuotaChange[]) => {
        for (const { entity, quotas } of all) if (entity.user !== 'nobody') this.set(entity.user ?? '', quotas['rate'])
        if (all.some(({ entity }) => entity.user === 'nobody')) throw new Error('refused')
      },
    },
  }

  set(user: string, rate: number | null = null): void {
    if (rate === null) this.rates.delete(user)
    else this.rates.set(user, rate)
  }

  async follow(source: Site): Promise<readonly string[]> {
    const { problems, ...seen } = await copyAccess(
      { source: source as unknown as Client, target: this as unknown as Client },
      this.seen,
    )
    this.seen = seen
    return problems.map(({ message }) => message)
  }
}

/**
 * Applies three steps at site a: the setup, a change, and a correction of that change. The sites poll each other after
 * every step. `polls` gives the order of the polls between the change and the correction, such as `ab`.
 */
async function corrected(polls: string, steps: readonly ((site: Site) => void)[]): Promise<readonly Site[]> {
  const [a, b] = [new Site(), new Site()]
  for (const [at, order] of ['baba', polls, 'abababab'].entries()) {
    steps[at]?.(a)
    for (const name of order) await (name === 'a' ? a.follow(b) : b.follow(a))
  }
  return [a, b]
}

const IN_TURN = ['', 'a', 'b', 'ab', 'ba', 'aba', 'bab', 'abab', 'baba']

test.for([...IN_TURN, 'bb'])(
  'an ACL that is granted, and revoked after the polls "%s", stays revoked',
  async (polls) => {
    const steps = [[], ['rule'], []].map((acls) => (site: Site) => void (site.acls = acls))
    expect((await corrected(polls, steps)).map(({ acls }) => acls)).toEqual([[], []])
  },
)

test.for([
  [null, 1, 9, [...IN_TURN, 'bb']],
  [5, 1, 9, [...IN_TURN, 'bb']],
  [5, null, 9, [...IN_TURN, 'bb']],
  [null, 1, null, [...IN_TURN, 'bb']],
  [5, 1, 5, IN_TURN],
] as const)(
  'a quota of %s that is set to %s and then to %s keeps the last value at both sites',
  async ([old, first, last, all]) => {
    const steps = [old, first, last].map((rate) => (site: Site) => site.set('alice', rate))
    for (const polls of all) {
      const rates = (await corrected(polls, steps)).map((site) => site.rates.get('alice') ?? null)
      expect({ polls, rates }).toEqual({ polls, rates: [last, last] })
    }
  },
)

test('the first poll copies everything, and later an ACL comes with the second poll that sees it', async () => {
  const [source, target] = [new Site(), new Site()]
  const seen: (readonly string[])[] = []
  for (const acls of [['old'], ['new'], ['new']]) {
    source.acls = acls
    await target.follow(source)
    seen.push(target.acls)
  }
  expect(seen).toEqual([['old'], [], ['new']])
})

test('quotas are copied from a source that does not show its ACLs', async () => {
  const [source, target] = [new Site(), new Site()]
  source.admin.acls.list = () => Promise.reject(new KafkaError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, 'ACLs'))
  source.set('alice', 5)
  expect(await target.follow(source)).toHaveLength(1)
  expect([...target.rates]).toEqual([['alice', 5]])
})

test('a quota that is refused here does not keep others from being changed or removed', async () => {
  const [source, target] = [new Site(), new Site()]
  source.set('nobody', 1)
  for (const rate of [5, 9, null]) {
    source.set('alice', rate)
    for (let polls = 0; polls < 2; polls++)
      expect(await target.follow(source)).toEqual(['quotas cannot be copied: refused'])
    expect(target.rates.get('alice') ?? null).toBe(rate)
  }
})
