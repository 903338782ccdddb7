import { countText, heavyCreators, type Markup, sizeText, type StateReport } from '@millrace/base'
import { stateKindText } from '@millrace/diagnostics'
import { shareText } from '../../charts/share-bar.ts'
import { column, dataTable, rowHeader } from '../tables.ts'

/** Lists a broker's budgets for the state that clients create. */
export function budgetsTable(budgets: readonly StateReport[]): Markup {
  return dataTable({ caption: 'Memory budgets' }, budgets, [
    rowHeader('State', ({ kind }) => stateKindText(kind)),
    column('Count', ({ count }) => countText(count), 'r'),
    column(
      'Used',
      ({ usedBytes, budgetBytes }) => `${shareText(usedBytes / budgetBytes)} of ${sizeText(budgetBytes)}`,
      'r',
    ),
    column('Refusals', ({ rejected }) => countText(rejected), 'r'),
    column('Top creator', (budget) => {
      const [top] = heavyCreators(budget)
      return top !== undefined && `${top.clientId || '(no id)'}, ${countText(Math.round(top.perSecond))}/s`
    }),
  ])
}
