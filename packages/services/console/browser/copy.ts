/** Puts a text into the clipboard of the person. */
export function copy(text: string): void {
  // Browsers offer the clipboard only to pages that came over HTTPS, or from the same machine.
  if (isSecureContext) return void navigator.clipboard.writeText(text)
  const { activeElement: focused } = document
  const field = document.createElement('textarea')
  field.value = text
  document.body.append(field)
  field.select()
  document.execCommand('copy')
  field.remove()
  if (focused instanceof HTMLElement) focused.focus()
}

/** What the button at this place copies; null if there is none. An empty address is that of the page. */
export function copiedAt(target: Element): string | null {
  const { copy: text, copyAddress: address } =
    target.closest<HTMLElement>('[data-copy], [data-copy-address]')?.dataset ?? {}
  return text ?? (address === undefined ? null : new URL(address, location.href).href)
}
