import { countText, html, type Markup } from '@millrace/base'

type Choice = readonly [value: string | number, text: string]

export function selectOptions(choices: readonly Choice[], chosen: string | number | null): readonly Markup[] {
  return choices.map(
    ([value, text]) => html`<option value="${value}" ${value === chosen && html`selected`}>${text}</option>`,
  )
}

export function sortOptions(
  orders: Readonly<Record<string, { readonly name: string }>>,
  chosen: string,
): readonly Markup[] {
  const choices = Object.entries(orders).map(([value, { name }]): Choice => [value, name])
  return selectOptions(choices, chosen)
}

/** Renders the field `q`, by which a list is filtered. Only screen readers show its label. */
export function searchField(label: string, placeholder: string, value: string): Markup {
  return html`<label class="sr" for="q">${label}</label>
    <input class="grow" id="q" name="q" type="search" value="${value}" placeholder="${placeholder}" />`
}

interface Subset<Item> {
  readonly name: string
  readonly has: (item: Item) => boolean
  /** The CSS classes of its button. */
  readonly style?: string
}

/** Renders the buttons that narrow a list to a subset, each with the size of its subset. */
export function showChoices<Item>(
  subsets: Readonly<Record<string, Subset<Item>>>,
  all: readonly Item[],
  chosen: string,
): Markup {
  const buttons = Object.entries(subsets).map(([value, { name, has, style = '' }]) => {
    const count = value === '' ? '' : `, ${countText(all.filter(has).length)}`
    return html`<label class="${style}"
      ><input type="radio" name="show" value="${value}" ${value === chosen && html`checked`} />${name}${count}</label
    >`
  })
  return html`<fieldset class="seg">
    <legend class="sr">Show</legend>
    ${buttons}
  </fieldset>`
}
