# The scheduled monitoring of a project.
name: monitor
on: push
permissions: {}
jobs:
  monitor:
    uses: ./.github/workflows/monitor.yml
    with:
      trusted-root: trusted_root.json
      runs-on: ubuntu-latest
      registry: ${{ vars.LOGIN_HOST }}
    secrets:
      REGISTRY_USERNAME: ${{ secrets.REGISTRY_USERNAME }}
      REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
