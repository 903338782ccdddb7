import { describe, expect, it } from 'vitest'
import { ClientLimits } from '../../src/quotas/client-limits.ts'

/** The quota entities from most to least specific, as Kafka's documentation lists them. */
const ORDER = [
  { entry: ['alice', 'app'], shared: { user: 'alice', clientId: 'app' } },
  { entry: ['alice', null], shared: { user: 'alice', clientId: 'app' } },
  { entry: ['alice', undefined], shared: { user: 'alice', clientId: null } },
  { entry: [null, 'app'], shared: { user: 'alice', clientId: 'app' } },
  { entry: [null, null], shared: { user: 'alice', clientId: 'app' } },
  { entry: [null, undefined], shared: { user: 'alice', clientId: null } },
  { entry: [undefined, 'app'], shared: { user: null, clientId: 'app' } },
  { entry: [undefined, null], shared: { user: null, clientId: 'app' } },
] as const

describe('the limit of a client', () => {
  it('comes from the most specific entry, and is shared by the clients that the entry names', () => {
    for (let from = 0; from < ORDER.length; from++) {
      const limits = new ClientLimits()
      ORDER.slice(from).forEach(({ entry: [user, clientId] }, at) => limits.set(user, clientId, from + at))
      expect(limits.find('alice', 'app')).toEqual({ value: from, ...ORDER[from]?.shared })
    }
  })

  it('does not exist for a client whom no entry names', () => {
    const limits = new ClientLimits()
    expect(limits.isEmpty).toBe(true)
    limits.set('bob', undefined, 1)
    limits.set('alice', 'other', 1)
    limits.set(undefined, 'other', 1)
    expect(limits.isEmpty).toBe(false)
    expect(limits.find('alice', 'app')).toBeNull()
  })
})
