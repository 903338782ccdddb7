import { json, text } from '@millrace/client'
import { avg, collect, count, min, type Stream, streams, sum, type Table } from '@millrace/streams'
import { expectTypeOf, it } from 'vitest'

interface Order {
  readonly user: string
  readonly product: number
  readonly total: number
}

interface Click {
  readonly type: 'click'
  readonly page: string
}

interface Purchase {
  readonly type: 'purchase'
  readonly total: number
}

/** These tests are checked by the compiler. Running them only shows that the steps can be built. */
const app = streams('types')
const orders = app.stream('orders', { value: json<Order>(), at: (order) => order.total })
const users = app.table('users', { value: json<{ name: string }>() })
const byUser = orders.keyBy((order) => order.user)

it('keys are text unless there is a format, and may be missing in a topic', () => {
  expectTypeOf(orders).toEqualTypeOf<Stream<string | null, Order>>()
  expectTypeOf(byUser).toEqualTypeOf<Stream<string, Order>>()
  expectTypeOf(orders.keyBy((order) => order.product, { key: json<number>() })).toEqualTypeOf<Stream<number, Order>>()
  expectTypeOf(app.stream('raw')).toEqualTypeOf<Stream<string | null, Uint8Array>>()
  // @ts-expect-error A key that is not text needs a format.
  orders.keyBy((order) => order.product)
})

it('the type of a result follows from the aggregates', () => {
  const totals = byUser.aggregate('totals', {
    n: count(),
    spend: sum((order) => order.total),
    all: collect((order) => order.product),
  })
  expectTypeOf(totals).toEqualTypeOf<Table<string, { n: number; spend: number; all: number[] }>>()
  const hourly = byUser
    .window({ tumbling: '1h' })
    .aggregate('hourly', { mean: avg((order) => order.total), first: min((order) => order.user) }, { emit: 'onClose' })
  hourly.map(({ key, start, end, mean, first }) =>
    expectTypeOf([key, start, end, mean, first] as const).toEqualTypeOf<
      readonly [string, number, number, number | null, string]
    >(),
  )
  const sessions = byUser.window({ session: '1m' })
  const growing = sessions.aggregate('growing', { n: count() }, { emit: 'onChange' })
  growing.map(({ replaces }) =>
    expectTypeOf(replaces).toEqualTypeOf<readonly { readonly start: number; readonly end: number }[]>(),
  )
  // @ts-expect-error A final result replaces nothing.
  sessions.aggregate('final', { n: count() }, { emit: 'onClose' }).map(({ replaces }) => replaces)
  expectTypeOf(hourly.late).toEqualTypeOf<Stream<string, Order>>()
  const windows = byUser.window({ tumbling: '1h' })
  const undecided = (): unknown =>
    // @ts-expect-error When results are emitted is a choice of the program.
    windows.aggregate('wrong', { n: count() })
  expectTypeOf(undecided).toBeFunction()
})

it('a side of a join is null where its kind allows that', () => {
  const payments = app.stream('payments', { value: json<number>(), key: text })
  byUser.join('inner', payments, { within: '1m' }, (order, payment) =>
    expectTypeOf([order, payment] as const).toEqualTypeOf<readonly [Order, number]>(),
  )
  byUser.join('left', payments, { within: '1m', kind: 'left' }, (order, payment) =>
    expectTypeOf([order, payment] as const).toEqualTypeOf<readonly [Order, number | null]>(),
  )
  byUser.join('outer', payments, { within: '1m', kind: 'outer' }, (order, payment) =>
    expectTypeOf([order, payment] as const).toEqualTypeOf<readonly [Order | null, number | null]>(),
  )
  byUser.join('named', users, { kind: 'left' }, (order, user) =>
    expectTypeOf([order, user] as const).toEqualTypeOf<readonly [Order, { name: string } | null]>(),
  )
  // @ts-expect-error The keys are of different types.
  orders.keyBy((order) => order.product, { key: json<number>() }).join('wrong', users, {}, (order) => order)
})

it('a condition that proves a type narrows the branch', () => {
  const events = app.stream('events', { value: json<Click | Purchase>() })
  const { clicks, big, rest } = events.branch({
    clicks: (event) => event.type === 'click',
    big: (event) => event.type === 'purchase' && event.total > 10,
  })
  expectTypeOf(clicks).toEqualTypeOf<Stream<string | null, Click>>()
  expectTypeOf(big).toEqualTypeOf<Stream<string | null, Click | Purchase>>()
  expectTypeOf(rest).toEqualTypeOf<Stream<string | null, Click | Purchase>>()
  expectTypeOf(events.filter((event) => event.type === 'purchase')).toEqualTypeOf<Stream<string | null, Purchase>>()
})

it('state, outputs and results of process have the types of their formats', () => {
  const processed = byUser.process('watch', {
    state: { last: json<Order>(), seen: { format: json<number>(), ttl: '1h' } },
    outputs: { alerts: json<string>() },
    *onRecord(order, context) {
      expectTypeOf(order).toEqualTypeOf<Order>()
      expectTypeOf(context.key).toEqualTypeOf<string>()
      expectTypeOf(context.state.last.get()).toEqualTypeOf<Order | undefined>()
      expectTypeOf(context.state.seen.get()).toEqualTypeOf<number | undefined>()
      expectTypeOf(context.outputs.alerts).parameter(0).toEqualTypeOf<string>()
      yield order.total
    },
  })
  expectTypeOf(processed.outputs.alerts).toEqualTypeOf<Stream<string, string>>()
  expectTypeOf(processed.map((total) => total)).toEqualTypeOf<Stream<string, number>>()
})
