// oxlint-disable-next-line import/no-unassigned-import
import './style.css'

export { default } from 'vitepress/theme'
