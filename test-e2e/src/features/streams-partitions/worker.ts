// The application whose inputs grow. Its arguments are the bootstrap servers, the state directory and a window size.
import { json } from '@millrace/client'
import { aggregator, count, streams } from '@millrace/streams'

const [, , bootstrap = '', stateDir = '', windowMs = ''] = process.argv

/** The events of a key are numbered from 1. This is the number of the last one that followed its predecessor. */
const inOrder = aggregator({
  start: () => 0,
  add: (last: number, number: number) => (number === last + 1 ? number : last),
  result: (last: number) => last,
})

const app = streams('growth')
const events = app.stream('events', { value: json<number>() })
const prices = app.table('prices', { value: json<number>() })
events
  .aggregate('totals', { n: count(), inOrder })
  .join('priced', prices, { kind: 'left' }, (total, price) => [total.n, total.inOrder, price])
  .to('results')
events
  .window({ tumbling: Number(windowMs) })
  .aggregate('windows', { n: count() }, { emit: 'onChange' })
  .map(({ start, n }) => [start, n])
  .to('window-results')
await app.run({ bootstrap: bootstrap.split(','), stateDir, sessionTimeout: '6s' })
