// Decides whether the wallet has published, applied and counted each deposit exactly once.

export interface Deposit {
  readonly id: string
  readonly account: string
  readonly cents: number
}

export type Balance = Omit<Deposit, 'id'>

export interface Statement extends Balance {
  readonly deposits: number
}

export interface WalletFacts {
  /** The deposits that the wallet has acknowledged. */
  readonly accepted: readonly Deposit[]
  /** The number of rows in the outbox. */
  readonly unpublished: number
  /** The lag of the wallet's consumer. */
  readonly unapplied: number
  /** The committed records of the topic `deposits`. */
  readonly published: readonly Deposit[]
  readonly balances: readonly Balance[]
  /** The latest statement of each account. */
  readonly statements: readonly Statement[]
}

export function judgeWallet(facts: WalletFacts): string[] {
  const { accepted, unpublished, unapplied } = facts
  const totals = Array.from(
    Map.groupBy(accepted, ({ account }) => account),
    ([account, own]) => ({ account, deposits: own.length, cents: own.reduce((all, { cents }) => all + cents, 0) }),
  )
  const balance = ({ account, cents }: Balance): string => `${cents} cents for ${account}`
  return [
    ...(accepted.length === 0 ? ['no deposit was acknowledged'] : []),
    ...(unpublished > 0 ? [`rows that are still in the outbox: ${unpublished}`] : []),
    ...(unapplied > 0 ? [`deposits that the wallet has not read: ${unapplied}`] : []),
    ...compare('published deposits', accepted, facts.published, (deposit) => `${deposit.id} of ${balance(deposit)}`),
    ...compare<Balance>('balances', totals, facts.balances, balance),
    ...compare('statements', totals, facts.statements, (total) => `${total.deposits} deposits of ${balance(total)}`),
  ]
}

function compare<T>(what: string, expected: readonly T[], found: readonly T[], asText: (item: T) => string): string[] {
  const missing = new Set(expected.map(asText))
  // A repeated item is wrong, because only its first occurrence is deleted from the set.
  const wrong = found.map(asText).filter((item) => !missing.delete(item))
  return Object.entries({ missing: [...missing], 'wrong or repeated': wrong }).flatMap(([problem, items]) =>
    items.length === 0 ? [] : `${what} that are ${problem}: ${items.length}, such as ${items[0]}`,
  )
}
