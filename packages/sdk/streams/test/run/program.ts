// Counts the records of each key in windows and joins them with a table. Runs until it is killed.
import { type ConnectionOptions, json } from '@millrace/client'
import { type App, count, type RunOptions, streams, sum } from '@millrace/streams'
import { quickenHeartbeats } from './heartbeats.ts'

export interface Sale {
  readonly shop: string
  readonly amount: number
}

export function sales(): App {
  const app = streams('sales', { idle: '1h' })
  const cities = app.table('cities', { value: json<string>() })
  app
    .stream('sales', { value: json<Sale>() })
    .keyBy((sale) => sale.shop)
    .join('with-city', cities, { kind: 'left' }, (sale, city) => ({ ...sale, city }))
    .keyBy((sale) => sale.city ?? 'unknown')
    .aggregate('by-city', { n: count(), total: sum((sale) => sale.amount) })
    .to('totals')
  return app
}

const [, path = '', connection, stateDir = '', options = '{}'] = process.argv
if (path.endsWith('program.ts') && connection !== undefined)
  quickenHeartbeats(
    await sales().run({
      ...(JSON.parse(connection) as ConnectionOptions),
      stateDir,
      sessionTimeout: '6s',
      commitInterval: '20ms',
      ...(JSON.parse(options) as Partial<RunOptions>),
    }),
  )
