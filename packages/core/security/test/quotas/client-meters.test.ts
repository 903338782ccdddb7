import { describe, expect, it } from 'vitest'
import { type ClientQuota, type QuotaEntity, type QuotaName } from '../../src/quotas.ts'
import { ClientMeters } from '../../src/quotas/client-meters.ts'
import { UsageRate } from '../../src/quotas/usage-rate.ts'

function quota(entity: QuotaEntity, limit: number, name: QuotaName = 'producer_byte_rate'): ClientQuota {
  return { entity, limits: new Map([[name, limit]]) }
}

function meters(...quotas: readonly ClientQuota[]): ClientMeters<UsageRate> {
  const created = new ClientMeters('producer_byte_rate', (nowMs) => new UsageRate({ count: 11, lengthMs: 1000 }, nowMs))
  created.setQuotas(quotas)
  return created
}

describe('the meters of a quota', () => {
  it('ignore other quotas', () => {
    const none = meters(quota({ user: 'alice' }, 1, 'consumer_byte_rate'))
    expect(none.isLimited).toBe(false)
    expect(none.find('alice', 'app', 0)).toBeNull()
  })

  it('count the client ids of a user together, and users without a quota of their own separately', () => {
    const all = meters(quota({ user: null }, 100))
    const alice = all.find('alice', 'a', 0)
    expect(all.find('alice', 'b', 0)).toBe(alice)
    expect(all.find('bob', 'a', 0)).not.toBe(alice)
  })

  it('can belong to addresses', () => {
    const all = new ClientMeters('connection_creation_rate', () => null)
    all.setQuotas([quota({ ip: null }, 5, all.quota), quota({ ip: '10.0.0.1' }, 7, all.quota)])
    expect(all.find('10.0.0.1', '', 0)?.limit).toBe(7)
    expect(all.find('10.0.0.2', '', 0)?.limit).toBe(5)
  })

  it('keep what was used when the limit changes', () => {
    const all = meters(quota({ user: 'alice' }, 100))
    const before = all.find('alice', 'app', 0)
    const { version } = all
    all.setQuotas([quota({ user: 'alice' }, 50)])
    expect(all.version).not.toBe(version)
    expect(all.find('alice', 'app', 0)).toBe(before)
    expect(before?.limit).toBe(50)
  })

  it('are removed with their limit, unless a default takes its place', () => {
    const [ofUser, ofId] = [quota({ user: 'alice' }, 100), quota({ clientId: 'app' }, 100)]
    const all = meters(ofUser, ofId, quota({ user: 'bob', clientId: 'web' }, 100))
    for (const [user, clientId] of [
      ['alice', 'x'],
      ['carol', 'app'],
      ['bob', 'web'],
    ] as const)
      all.find(user, clientId, 0)
    const names = (): string[] => [...all.all].map(({ user, clientId }) => `${user} ${clientId}`)
    all.setQuotas([quota({ user: null }, 5), ofId])
    expect(names()).toEqual(['alice null', 'null app'])
    all.setQuotas([])
    expect(names()).toEqual([])
  })

  it('are removed when they are idle for an hour', () => {
    const all = meters(quota({ user: null }, 100))
    const alice = all.find('alice', 'app', 0)
    all.find('bob', 'app', 3_599_999)
    const { version } = all
    all.removeIdle(3_599_999)
    expect(all.version).toBe(version)
    all.removeIdle(3_600_000)
    expect(all.version).not.toBe(version)
    expect([...all.all].map(({ user }) => user)).toEqual(['bob'])
    expect(all.find('alice', 'app', 3_600_000)).not.toBe(alice)
  })

  it('do not grow without end when a client changes its id all the time', () => {
    const all = meters(quota({ clientId: null }, 100))
    for (let id = 0; id < 10_100; id++) all.find('alice', `app-${id}`, id)
    expect([...all.all]).toHaveLength(10_000)
  })
})
