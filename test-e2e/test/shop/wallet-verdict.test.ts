import { expect, it } from 'vitest'
import { judgeWallet, type WalletFacts } from '../../src/features/shop/wallet-verdict.ts'

const [FIRST, SECOND] = [
  { id: '1', account: 'ann', cents: 500 },
  { id: '2', account: 'ann', cents: 1 },
]
const CLEAN: WalletFacts = {
  accepted: [FIRST, SECOND],
  unpublished: 0,
  unapplied: 0,
  published: [SECOND, FIRST],
  balances: [{ account: 'ann', cents: 501 }],
  statements: [{ account: 'ann', deposits: 2, cents: 501 }],
}

it("the wallet's verdict is clean if each deposit counts once", () => {
  expect(judgeWallet(CLEAN)).toEqual([])
})

it.each<[string, Partial<WalletFacts>, RegExp]>([
  ['nothing was deposited', { accepted: [], published: [], balances: [], statements: [] }, /no deposit/],
  ['a row stays in the outbox', { unpublished: 1 }, /still in the outbox: 1/],
  ['the consumer is behind', { unapplied: 1 }, /has not read: 1/],
  ['a deposit is not published', { published: [FIRST] }, /published deposits that are missing: 1, such as 2/],
  ['a deposit is published twice', { published: [FIRST, SECOND, FIRST] }, /deposits that are wrong or repeated: 1/],
  ['a deposit is applied twice', { balances: [{ account: 'ann', cents: 502 }] }, /balances .* 502 cents/],
  ['a statement starts again', { statements: [{ account: 'ann', deposits: 1, cents: 1 }] }, /statements .* 1 deposits/],
])("the wallet's verdict has a problem if %s", (_, change, problem) => {
  expect(judgeWallet({ ...CLEAN, ...change }).join('\n')).toMatch(problem)
})
