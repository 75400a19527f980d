# Copy this file to .github/workflows/ in the repository of your revisions. docs/reference/ci.md explains the setup.
name: Production change
run-name: ${{ inputs.action }} ${{ inputs.change }} ${{ inputs.title }}

on:
  workflow_dispatch:
    inputs:
      action:
        description: What to do
        type: choice
        options: [deploy, approve, abandon, undo]
        default: deploy
      confirm:
        description: "deploy, undo: the database's name followed by -PROD-OK"
        type: string
      title:
        description: "deploy: a short description; abandon: the reason"
        type: string
      change:
        description: "approve, abandon: the change's id, such as c0007"
        type: string
      role:
        description: "approve: your role"
        type: choice
        options: [reviewer, operator, incident-owner]
        default: reviewer
      lose:
        description: "undo: the losses that you accept, separated by spaces"
        type: string
      taps_updated:
        description: "deploy, undo: no tap's program uses what this removes"
        type: boolean
        default: false
      contract:
        description: "deploy: you are watching, so a contract may run"
        type: boolean
        default: false

permissions:
  contents: read

# A concurrency group would cancel a queued approval when the next job arrives. The one runner takes jobs in turn.
jobs:
  change:
    # Records and backups must outlive the job, so it runs on central's server.
    runs-on: [self-hosted, linux]
    environment: production
    timeout-minutes: 360
    defaults:
      run:
        shell: bash
    # Inputs reach the scripts as variables, so the shell never runs their text.
    env:
      REVISIONS: migrations
      TAPLINE_ACTOR: ${{ github.triggering_actor }}
      TAPLINE_JOB: ${{ github.server_url }}/${{ github.repository }}/actions/runs/${{ github.run_id }}
      ACTION: ${{ inputs.action }}
      CONFIRM: ${{ inputs.confirm }}
      TITLE: ${{ inputs.title }}
      CHANGE: ${{ inputs.change }}
      ROLE: ${{ inputs.role }}
      LOSE: ${{ inputs.lose }}
      TAPS_UPDATED: ${{ inputs.taps_updated }}
      CONTRACT: ${{ inputs.contract }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false

      - name: Check the secret and the inputs
        id: check
        env:
          DATABASE_URL: ${{ secrets.DATABASE_URL }}
        run: |
          if [ -z "$DATABASE_URL" ]; then
            echo "::error::Add the secret DATABASE_URL to the environment production."
            exit 2
          fi
          if [[ ! $ACTION:$CHANGE =~ ^((deploy|undo):|(approve|abandon):c[0-9]+)$ ]]; then
            echo "::error::approve and abandon need the id of a change, such as c0007; the other actions take none."
            exit 2
          fi

      - name: Deploy
        if: inputs.action == 'deploy'
        env:
          DATABASE_URL: ${{ secrets.DATABASE_URL }}
        run: |
          flags=()
          [ "$TAPS_UPDATED" != true ] || flags+=(--taps-updated)
          [ "$CONTRACT" != true ] || flags+=(--contract)
          sudo -E tapline-central deploy --dir "$REVISIONS" "${flags[@]}" \
            ${TITLE:+"--title=$TITLE"} ${CONFIRM:+"--confirm=$CONFIRM"}

      - name: Approve
        if: inputs.action == 'approve'
        run: sudo -E tapline-central change approve --as "$ROLE" "$CHANGE"

      - name: Abandon
        if: inputs.action == 'abandon'
        env:
          DATABASE_URL: ${{ secrets.DATABASE_URL }}
        run: sudo -E tapline-central change abandon "$CHANGE" "--reason=${TITLE:-no reason given}"

      - name: Undo
        if: inputs.action == 'undo'
        env:
          DATABASE_URL: ${{ secrets.DATABASE_URL }}
        run: |
          read -ra losses <<< "$LOSE"
          flags=("${losses[@]/#/--lose=}")
          [ "$TAPS_UPDATED" != true ] || flags+=(--taps-updated)
          sudo -E tapline-central deploy --undo --dir "$REVISIONS" "${flags[@]}" ${CONFIRM:+"--confirm=$CONFIRM"}

      - name: Collect the evidence
        if: always() && steps.check.outcome == 'success'
        env:
          DATABASE_URL: ${{ secrets.DATABASE_URL }}
        run: |
          mkdir -p "$RUNNER_TEMP/evidence"
          cd "$RUNNER_TEMP/evidence"
          report() { sudo -E tapline-central change report ${CHANGE:+"$CHANGE"} "$@"; }
          sudo -E tapline-central audit verify | tee audit.txt
          sudo -E tapline-central rollout log | tee rollouts.txt
          # One person needs no change to migrate only the journals.
          grep -q '^0 changes' audit.txt && exit 0
          report --html > report.html
          report --json > events.json
          report >> "$GITHUB_STEP_SUMMARY"

      - uses: actions/upload-artifact@v6
        if: always() && steps.check.outcome == 'success'
        with:
          name: change-evidence-${{ github.run_attempt }}
          path: ${{ runner.temp }}/evidence
