import type { ConfigEntry } from '@millrace/client'
import { expect, it } from 'vitest'
import { checkBucket } from '../../src/index.ts'

function status(value: string): readonly ConfigEntry[] {
  return [{ name: 'remote.log.owner.status', value, source: 'default', readOnly: true, documentation: null }]
}

it.each(['foreign', 'superseded', 'missing', 'outdated'])(
  'a %s bucket is a problem, whether a setting or a metric says so',
  (state) => {
    const name = 'millrace_tiered_ownership'
    const metrics = new Map([[1, `\n# TYPE ${name} gauge\n${name}{state="${state}"} 1\n${name}{state="owned"} 0\n`]])
    const settings = new Map([
      [2, status(state)],
      [3, status('owned')],
    ])
    expect(checkBucket({ settings, metrics })).toMatchObject([
      { severity: 'problem', message: expect.stringContaining('Brokers 1 and 2 upload nothing') as string },
    ])
  },
)

it('a cluster without a bucket has no result', () => {
  expect(checkBucket({ settings: new Map([[1, []]]) })).toEqual([])
})
